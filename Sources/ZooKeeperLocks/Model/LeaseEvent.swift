/// A change in the state of a lease; see ``Lease/events``.
public enum LeaseEvent: Hashable, Sendable {
    /// The connection was lost. The lease remains valid until ``Lease/validUntil``.
    case suspended
    /// The connection was restored, and the session and the lease are still valid.
    case restored
    /// The lease was lost. This is the last event.
    case lost(LossReason)
    /// The maximum hold time is about to be reached, at the given instant, unless the holder reports progress. See
    /// ``DistributedLock/Options/maximumHold``.
    case holdEnds(ContinuousClock.Instant)
    /// A client has requested that the holder release the lock; see ``DistributedLock/revoke(token:reason:)``. The lock
    /// remains held until it is released. If the request arrived before the stream was created, it is the stream's
    /// first event.
    case revocationRequested(RevocationRequest)
}
