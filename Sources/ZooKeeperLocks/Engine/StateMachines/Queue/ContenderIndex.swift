import _ZooKeeperMutex

/// Indexes of the contenders in one listing, which are built on first use and shared by all users of that listing.
///
/// Thousands of contenders may each need to evaluate the same long queue, as after a connection loss. If each one scanned
/// every name, the work could exceed the response timeout, and all of them would have to start again. Every call must
/// pass the same `contenders`.
final class ContenderIndex: Sendable {
    private let nodes = Locked<[String: [ContenderName]]?>(nil)
    private let nonReaders = Locked<[ContenderName]?>(nil)
    private let permitSums = Locked<[QueuePolicy: [Int]]>([:])

    /// Returns the contenders with the given `uuid`, in their original order.
    func contenders(of uuid: String, in contenders: [ContenderName]) -> [ContenderName] {
        nodes.withLock { nodes in
            if let nodes { return nodes[uuid] ?? [] }
            let grouped = Dictionary(grouping: contenders, by: \.uuid)
            nodes = grouped
            return grouped[uuid] ?? []
        }
    }

    /// Returns the contenders that are not readers, in their original order.
    func nonReaders(in contenders: [ContenderName]) -> [ContenderName] {
        nonReaders.withLock { nonReaders in
            let found = nonReaders ?? contenders.filter { $0.claim != .read }
            nonReaders = found
            return found
        }
    }

    /// Returns the number of permits that the first `count` contenders take.
    func permits(ofFirst count: Int, in contenders: [ContenderName], _ policy: QueuePolicy) -> Int {
        // The key has only what determines the weights, so that requests for different numbers of permits share the
        // sums.
        let key = QueuePolicy(claim: .exclusive, permits: policy.permits, ignoresReserve: policy.ignoresReserve)
        return permitSums.withLock { permitSums in
            if let sums = permitSums[key] { return sums[count] }
            var sums = [0]
            for contender in contenders { sums.append(sums[sums.count - 1] + policy.weight(contender)) }
            permitSums[key] = sums
            return sums[count]
        }
    }
}
