#if !THREAD_SANITIZER
public import Synchronization
#endif

/// State protected by a mutex. For state that many threads use constantly, see ``PthreadLocked``.
///
/// Keep critical sections short. Do not perform I/O, invoke a callback or resume a task while holding the lock.
///
/// With `-D THREAD_SANITIZER`, this type uses a pthread mutex. The sanitizer does not recognize the futex-based
/// `Synchronization.Mutex` on Linux as synchronization, and would report false data races.
///
/// The methods are inlinable because other modules call them on every acquire, and the calls take several times as long
/// when they are not specialized.
public struct Locked<State: ~Copyable>: ~Copyable, Sendable {
    #if THREAD_SANITIZER
    private let storage: PthreadLocked<State>

    /// Creates a lock that protects `state`.
    public init(_ state: consuming sending State) {
        storage = PthreadLocked(state)
    }

    /// Waits for the lock and runs `body` with the state.
    public borrowing func withLock<Result: ~Copyable, Failure: Error>(
        _ body: (inout sending State) throws(Failure) -> sending Result
    ) throws(Failure) -> sending Result {
        try storage.withLock(body)
    }

    /// Runs `body` with the state if the lock is available. Returns `nil` without waiting if another thread holds it.
    public borrowing func withLockIfAvailable<Result: ~Copyable, Failure: Error>(
        _ body: (inout sending State) throws(Failure) -> sending Result
    ) throws(Failure) -> sending Result? {
        try storage.withLockIfAvailable(body)
    }
    #else
    @usableFromInline let mutex: Mutex<State>

    /// Creates a lock that protects `state`.
    @inlinable public init(_ state: consuming sending State) {
        mutex = Mutex(state)
    }

    /// Waits for the lock and runs `body` with the state.
    @inlinable public borrowing func withLock<Result: ~Copyable, Failure: Error>(
        _ body: (inout sending State) throws(Failure) -> sending Result
    ) throws(Failure) -> sending Result {
        try mutex.withLock(body)
    }

    /// Runs `body` with the state if the lock is available. Returns `nil` without waiting if another thread holds it.
    @inlinable public borrowing func withLockIfAvailable<Result: ~Copyable, Failure: Error>(
        _ body: (inout sending State) throws(Failure) -> sending Result
    ) throws(Failure) -> sending Result? {
        try mutex.withLockIfAvailable(body)
    }
    #endif
}
