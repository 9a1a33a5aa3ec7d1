#if THREAD_SANITIZER && canImport(Glibc)
import Glibc
#elseif THREAD_SANITIZER && canImport(Musl)
import Musl
#elseif THREAD_SANITIZER
import Darwin
#else
public import Synchronization
#endif

/// State protected by a mutex. This is the only form of in-process mutual exclusion in the package.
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
    private let storage: PthreadStorage<State>

    /// Creates a lock that protects `state`.
    public init(_ state: consuming sending State) {
        storage = PthreadStorage(state)
    }

    /// Waits for the lock and runs `body` with the state.
    public borrowing func withLock<Result: ~Copyable, Failure: Error>(
        _ body: (inout sending State) throws(Failure) -> sending Result
    ) throws(Failure) -> sending Result {
        pthread_mutex_lock(storage.mutex)
        defer { pthread_mutex_unlock(storage.mutex) }
        return try body(&storage.state.pointee)
    }

    /// Runs `body` with the state if the lock is available. Returns `nil` without waiting if another thread holds it.
    public borrowing func withLockIfAvailable<Result: ~Copyable, Failure: Error>(
        _ body: (inout sending State) throws(Failure) -> sending Result
    ) throws(Failure) -> sending Result? {
        guard pthread_mutex_trylock(storage.mutex) == 0 else { return nil }
        defer { pthread_mutex_unlock(storage.mutex) }
        return try body(&storage.state.pointee)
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

#if THREAD_SANITIZER
/// The state and its mutex. `@unchecked Sendable`: the state is only accessed while the mutex is locked.
private final class PthreadStorage<State: ~Copyable>: @unchecked Sendable {
    let mutex = UnsafeMutablePointer<pthread_mutex_t>.allocate(capacity: 1)
    let state = UnsafeMutablePointer<State>.allocate(capacity: 1)

    init(_ state: consuming State) {
        pthread_mutex_init(mutex, nil)
        self.state.initialize(to: state)
    }

    deinit {
        pthread_mutex_destroy(mutex)
        mutex.deallocate()
        state.deinitialize(count: 1)
        state.deallocate()
    }
}
#endif
