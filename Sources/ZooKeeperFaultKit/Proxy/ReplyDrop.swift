import ZooKeeper

/// A handle for a requested reply drop; see ``FaultProxy/dropReply(_:to:)``.
public struct ReplyDrop: Sendable {
    let outcome = Promise<FaultProxy.DroppedReply?>()

    /// Waits until the reply is dropped.
    ///
    /// - Returns: The dropped reply. Returns `nil` if the calling task was cancelled, or if no reply will be dropped
    ///   because another drop replaced this one, ``FaultProxy/pass()`` was called or the proxy was closed.
    public func dropped() async -> FaultProxy.DroppedReply? {
        await outcome.valueUnlessCancelled() ?? nil
    }

    /// The dropped reply, or `nil` if none has been dropped yet.
    public var current: FaultProxy.DroppedReply? { outcome.current ?? nil }
}

/// Counts replies until it reaches the one to drop.
struct ReplyCountdown {
    let drop: ReplyDrop
    let number: Int
    let opcode: Opcode?
    private var seen = 0

    init(_ drop: ReplyDrop, number: Int, opcode: Opcode?) {
        self.drop = drop
        self.number = max(1, number)
        self.opcode = opcode
    }

    /// Counts a reply, and returns whether it is the one to drop. Do not call this again after it has returned `true`.
    mutating func countReply(to reply: Opcode) -> Bool {
        guard opcode == nil || opcode == reply else { return false }
        seen += 1
        return seen == number
    }
}
