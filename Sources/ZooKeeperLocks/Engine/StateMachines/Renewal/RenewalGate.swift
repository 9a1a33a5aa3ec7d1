import ZooKeeper

/// Delays a session's entries while any client is replacing their path, because each entry would make the renewal's
/// transaction fail. It is a pure value.
struct RenewalGate: Sendable {
    /// The longest delay for one marker, whose client may have crashed.
    private static let limit = Duration.milliseconds(500)
    private static let maximumPaths = 64

    private var markers: [NodePath: (name: ContenderName, end: Uptime)] = [:]

    var isEmpty: Bool { markers.isEmpty }

    func isClosed(for path: NodePath, at now: Uptime) -> Bool { markers[path].map { now < $0.end } ?? false }

    /// Closes the gate, which delays the session's entries, if the head of the queue is a *marker*: the contender of a
    /// client that is about to replace the path. Otherwise this opens the gate.
    ///
    /// The retries of a delayed entry list the queue, so they open the gate when the renewal has ended.
    mutating func record(_ queue: QueueListing, of path: NodePath, at now: Uptime) {
        // Remember a marker for a minute after its delay, so that it does not close the gate again.
        markers = markers.filter { now < $0.value.end + .seconds(60) }
        guard let head = queue.contenders.first(where: { !PermitReserve.isReserveNode($0) }), head.isRenewalMarker
        else {
            markers[path] = nil
            return
        }
        guard markers[path]?.name != head else { return }
        if markers.count == Self.maximumPaths { _ = markers.popFirst() }
        markers[path] = (head, now + Self.limit)
    }
}
