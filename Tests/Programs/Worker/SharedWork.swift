import Glibc
import ZooKeeper
import ZooKeeperLocks

/// Runs shards, and keeps claiming the same items, until it is killed.
///
/// Each line of its log has an event, a resource, the process, a token, an instant and the end of the lease. The last two
/// are nanoseconds on the clock that all processes share.
struct SharedWork: Work {
    private let log: EventLog
    private let count: Int

    init?(file: String, numbers: [Int]) {
        guard numbers.count == 1 else { return nil }
        log = EventLog(file)
        count = numbers[0]
    }

    func run(_ client: ZooKeeperClient) async throws {
        try await withThrowingDiscardingTaskGroup { group in
            group.addTask { try await claimItems(client) }
            try await client.shards("/shards", count: count).run { shard, lease in
                try await hold(["shard-\(shard)": lease.fencingToken], steps: .max) { lease.validUntil }
            }
        }
    }

    private func claimItems(_ client: ZooKeeperClient) async throws {
        let claims = try client.batchClaim("/items")
        let items = (0..<count).map { "item-\($0)" }
        while true {
            // Every fault can fail a claim or end a batch.
            try? await claims.withBatch(of: items.shuffled(), upTo: count / 4) { batch in
                let tokens = Dictionary(uniqueKeysWithValues: batch.items.map { ($0.id, $0.fencingToken) })
                try await hold(tokens, steps: 2) { batch.validUntil }
            }
            try await Task.sleep(for: .milliseconds(20))
        }
    }

    private func hold(_ tokens: [String: FencingToken], steps: Int, validUntil: () -> ContinuousClock.Instant)
        async throws
    {
        /// Logs the event, unless it would report a lease that has already ended.
        func record(_ event: String) -> Bool {
            let end = validUntil()
            let now = ContinuousClock.now
            guard event == "released" || now < end else { return false }
            let times = [now, end].map { String(($0 - ContinuousClock().systemEpoch).nanoseconds) }.joined(
                separator: " ")
            for (resource, token) in tokens {
                log.append("\(event) \(resource) \(getpid()) \(token.rawValue) \(times)")
            }
            return true
        }
        guard record("granted") else { return }
        defer { _ = record("released") }
        for _ in 0..<steps {
            try await Task.sleep(for: .milliseconds(100))
            guard record("renewed") else { return }
        }
    }
}
