#if THREAD_SANITIZER
import Glibc
#else
public import Synchronization
#endif

/// State protected by a lock: the only form of mutual exclusion in this package.
///
/// Keep the bodies short: no I/O, no callback and no resumption of a task while the lock is held.
///
/// When built with `-D THREAD_SANITIZER`, this uses a pthread mutex. The sanitizer does not see that `Synchronization.Mutex`, which
/// waits by futex on Linux, orders the threads, and would report races where there are none.
///
/// The methods are inlinable because what other modules do under a lock is on the path of each acquire, and takes several times as
/// long when it is not specialised.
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

    /// Runs `body` with the state if the lock is free at once. Returns `nil` if somebody else has the lock.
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

    /// Runs `body` with the state if the lock is free at once. Returns `nil` if somebody else has the lock.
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
