import Locking

/// The contenders of one listing by UUID, for all that share the listing.
///
/// After a connection is lost, thousands of contenders may each have to find their own nodes in the same long queue. If
/// each of them read every name, that could take longer than the servers may take to answer, and all would begin again.
final class ContenderIndex: Sendable {
    private let nodes = Locked<[String: [ContenderName]]?>(nil)

    /// Returns the contenders with this `uuid`, in the order of `contenders`, which have to be the same in every call.
    func contenders(of uuid: String, in contenders: [ContenderName]) -> [ContenderName] {
        nodes.withLock { nodes in
            if let nodes { return nodes[uuid] ?? [] }
            let grouped = Dictionary(grouping: contenders, by: \.uuid)
            nodes = grouped
            return grouped[uuid] ?? []
        }
    }
}
