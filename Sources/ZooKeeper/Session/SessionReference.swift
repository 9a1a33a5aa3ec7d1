import _ZooKeeperMutex

/// Refers to a session until its transport has been closed. Timers and handlers use it instead of a weak reference.
///
/// The first weak reference to an object moves its reference count into a side table, which makes every later retain and
/// release several times slower. Each acquire retains its session many times.
final class SessionReference: Sendable {
    private let state = Locked<Session?>(nil)

    var session: Session? {
        get { state.withLock { $0 } }
        set {
            // Release the previous value outside the lock, because its deinitializer may run.
            let previous = state.withLock { session in
                defer { session = newValue }
                return session
            }
            _ = previous
        }
    }
}
