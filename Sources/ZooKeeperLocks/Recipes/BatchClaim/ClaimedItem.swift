/// An item in a ``ClaimedBatch``.
public struct ClaimedItem: Hashable, Sendable, Identifiable {
    /// The name of the item, as passed to the claim.
    public var id: String
    /// The fencing token of this claim, which is larger than that of every earlier owner of the item. Include it in
    /// every write for the item. Other items can have the same token.
    public var fencingToken: FencingToken
    /// The attempt number. It starts at 1, increases with each owner that does not release the item cleanly, and resets
    /// after a clean release. It also counts owners that never started the item, so it is not a count of failures.
    ///
    /// Do not use this number to abandon an item. Count the item's failures in your database instead.
    public var attempt: Int
    /// The previous owner, if it did not release the item cleanly. This is `nil` on the first attempt, or if that owner
    /// is unknown.
    public var previousOwner: Owner?

    /// Creates an item, for tests.
    public init(id: String, fencingToken: FencingToken, attempt: Int = 1, previousOwner: Owner? = nil) {
        self.id = id
        self.fencingToken = fencingToken
        self.attempt = attempt
        self.previousOwner = previousOwner
    }
}
