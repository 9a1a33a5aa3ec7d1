/// The lease that a ``Lockable`` grants. ``Lease`` conforms to it, and a test double supplies its own type.
public protocol LockLease: Sendable {
    /// The token to pass to the protected resource. See ``Lease/fencingToken``.
    ///
    /// - Warning: The token of a semaphore or a read lock cannot be used for fencing. Their valid holders overlap, so
    ///   the resource would reject some of them.
    var fencingToken: FencingToken { get }

    /// Throws an error if the lock has been lost or released.
    func checkHeld() throws

    /// Releases the lock. Calling this method again must have no effect.
    func release() async
}

extension Lease: LockLease {}
