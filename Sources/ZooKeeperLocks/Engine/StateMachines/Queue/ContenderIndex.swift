import _ZooKeeperMutex

/// An index of the contenders in one listing by UUID, shared by all users of that listing.
///
/// After a connection loss, thousands of contenders may each need to find their znodes in the same long queue. If each
/// one scanned every name, the work could exceed the response timeout, and all of them would have to start again.
final class ContenderIndex: Sendable {
    private let nodes = Locked<[String: [ContenderName]]?>(nil)

    /// Returns the contenders with the given `uuid`, in their original order. Every call must pass the same
    /// `contenders`.
    func contenders(of uuid: String, in contenders: [ContenderName]) -> [ContenderName] {
        nodes.withLock { nodes in
            if let nodes { return nodes[uuid] ?? [] }
            let grouped = Dictionary(grouping: contenders, by: \.uuid)
            nodes = grouped
            return grouped[uuid] ?? []
        }
    }
}
