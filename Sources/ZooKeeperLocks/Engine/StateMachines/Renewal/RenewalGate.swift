import ZooKeeper

/// Delays a session's entries while any client is replacing their path, because each entry would make the renewal's
/// transaction fail. It is a pure value.
struct RenewalGate: Sendable {
    /// The longest delay for one renewer, whose client may have crashed.
    private static let limit = Duration.milliseconds(500)
    private static let maximumPaths = 64

    private var renewers: [NodePath: (name: ContenderName, end: Uptime)] = [:]

    var isEmpty: Bool { renewers.isEmpty }

    func isClosed(for path: NodePath, at now: Uptime) -> Bool { renewers[path].map { now < $0.end } ?? false }

    /// Closes the gate if the head of the queue is a *renewer*, the znode with which a client blocks the queue while it
    /// replaces the path. Otherwise this opens the gate.
    ///
    /// The retries of a delayed entry list the queue, so they open the gate when the renewal has ended.
    mutating func record(_ queue: QueueListing, of path: NodePath, at now: Uptime) {
        // Remember a renewer for a minute after its delay, so that it does not close the gate again.
        renewers = renewers.filter { now < $0.value.end + .seconds(60) }
        guard let head = queue.contenders.first(where: { !PermitReserve.isReserveNode($0) }), head.isRenewer
        else {
            renewers[path] = nil
            return
        }
        guard renewers[path]?.name != head else { return }
        if renewers.count == Self.maximumPaths { _ = renewers.popFirst() }
        renewers[path] = (head, now + Self.limit)
    }
}
