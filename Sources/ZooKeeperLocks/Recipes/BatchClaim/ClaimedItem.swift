/// An item that was claimed.
public struct ClaimedItem: Hashable, Sendable, Identifiable {
    /// The name of the item, as it was given.
    public var id: String
    /// The token of this claim. It is larger than that of every earlier owner of the item. Pass it along with
    /// everything that is written for the item.
    public var fencingToken: FencingToken
    /// The number of this attempt. It is 1 if the last owner released the item cleanly, or if there was none, and one
    /// more for each owner since then that did not.
    public var attempt: Int
    /// The last owner, if it did not release the item cleanly; `nil` on the first attempt, or if that owner is not
    /// known.
    public var previousOwner: Owner?

    /// Creates an item, for tests.
    public init(id: String, fencingToken: FencingToken, attempt: Int = 1, previousOwner: Owner? = nil) {
        self.id = id
        self.fencingToken = fencingToken
        self.attempt = attempt
        self.previousOwner = previousOwner
    }
}

/// An event in the life of a batch; see ``ClaimedBatch/events``.
public enum ClaimEvent: Hashable, Sendable {
    /// The connection is lost. The batch is still held, until ``ClaimedBatch/validUntil``.
    case suspended
    /// The connection is back. The session and the batch have survived.
    case restored
    /// The longest time that the batch may be held is nearly over: it ends at this instant. See
    /// ``BatchClaim/Options/maximumHold``.
    case holdEnds(ContinuousClock.Instant)
    /// Somebody has deleted the znodes of this item. The other items are still held.
    case itemLost(String)
    /// Everything that was still held is lost. This is the last event.
    case lost(LossReason)
}
