/// An event that affects a batch. See ``ClaimedBatch/events``.
public enum ClaimEvent: Hashable, Sendable {
    /// The connection was lost. The batch remains held until ``ClaimedBatch/validUntil``.
    case suspended
    /// The connection was restored, and the session and the batch are still valid.
    case restored
    /// The batch is about to reach its maximum hold time, and will be lost at the given instant unless its owner
    /// reports progress. See ``BatchClaim/Options/maximumHold``.
    case holdEnds(ContinuousClock.Instant)
    /// This item's znodes were deleted externally. The other items are still held.
    case itemLost(String)
    /// All items that were still held have been lost. This is the last event.
    case lost(LossReason)
}
