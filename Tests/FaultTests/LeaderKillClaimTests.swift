import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

extension FaultTests {
    /// Kills the leader of a real ensemble during batch claims and run-once computations.
    @Suite(.startsServers, .serialized) struct LeaderKills {
        /// A fenced store that rejects a token lower than the highest it has seen for an item, and counts how many
        /// times each item was finished.
        private actor Store {
            private var tokens: [String: FencingToken] = [:]
            private var counts: [String: Int] = [:]

            var finished: Set<String> { Set(counts.keys) }
            var counted: [Int] { Array(counts.values) }

            func begin(_ item: ClaimedItem) -> Bool {
                guard item.fencingToken >= tokens[item.id] ?? item.fencingToken else { return false }
                tokens[item.id] = item.fencingToken
                return counts[item.id] == nil
            }

            func finish(_ item: ClaimedItem) {
                guard tokens[item.id] == item.fencingToken else { return }
                counts[item.id, default: 0] += 1
            }
        }

        private static let items = (0..<400).map { "row-\($0)" }

        @Test func `Each item is finished once even if the leader is killed`() async throws {
            try await TestEnsemble.with { ensemble in
                let store = Store()
                var configuration = ZooKeeperClient.Configuration.toleratingRestarts(ensemble.connectString)
                configuration.requestTimeout = .seconds(20)
                let settings = configuration
                let failures = Counter()
                try await withThrowingTaskGroup { group in
                    for _ in 0..<3 {
                        group.addTask {
                            try await ZooKeeperClient.with(settings) { client in
                                try await Self.work(client, store, failures)
                            }
                        }
                    }
                    // Run in the same task group as the workers, so that a worker's failure also cancels this task.
                    group.addTask {
                        try await waitUntil(every: .milliseconds(10)) {
                            await store.finished.count >= Self.items.count / 4
                        }
                        try await ensemble.leader().kill()
                    }
                    try await group.waitForAll()
                }
                #expect(await store.counted == Array(repeating: 1, count: Self.items.count))
                print(
                    "\(Self.items.count) items across a leader change; \(failures.value) claims failed or were lost"
                )
                try await ZooKeeperClient.with(settings) { client in
                    let jobs = try client.batchClaim("/jobs")
                    let left = try await jobs.entries()
                    #expect(left.allSatisfy { !$0.isHeld })
                    // Attempt records remain only if a lease was lost.
                    if failures.value == 0 { #expect(left.isEmpty) }
                }
            }
        }

        private static func work(_ client: ZooKeeperClient, _ store: Store, _ failures: Counter) async throws {
            let jobs = try client.batchClaim("/jobs")
            while true {
                let finished = await store.finished
                let rest = items.filter { !finished.contains($0) }
                if rest.isEmpty { return }
                let batch: ClaimedBatch
                do {
                    batch = try await jobs.claim(rest, upTo: 15)
                } catch {
                    guard error.session?.isRetriable == true else { throw error }
                    failures.add()
                    continue
                }
                let events = batch.events
                for item in batch.items where await store.begin(item) {
                    try await Task.sleep(for: .milliseconds(5))
                    guard (try? batch.checkHeld(item.id)) != nil else { break }
                    await store.finish(item)
                    await batch.release(item.id)
                }
                await batch.release()
                for await event in events { if case .lost = event { failures.add() } }
                if batch.isEmpty { try await Task.sleep(for: .milliseconds(20)) }
            }
        }

        @Test func `One result is computed even if the leader is killed`() async throws {
            try await TestEnsemble.with { ensemble in
                let configuration = ZooKeeperClient.Configuration.toleratingRestarts(ensemble.connectString)
                let runs = Counter()
                let results = Recorder<[UInt8]>()
                try await withThrowingTaskGroup { group in
                    for _ in 0..<6 {
                        group.addTask {
                            try await ZooKeeperClient.with(configuration) { client in
                                results.append(try await Self.requestValue(client, ensemble, runs))
                            }
                        }
                    }
                    try await group.waitForAll()
                }
                print("\(results.all.count) results across a leader change; computations: \(runs.value)")
                #expect(results.all.count == 6)
                #expect(Set(results.all).count == 1)
            }
        }

        /// Requests the value, and retries if the lease is lost because electing a new leader takes too long.
        private static func requestValue(
            _ client: ZooKeeperClient, _ ensemble: TestEnsemble, _ runs: Counter
        ) async throws -> [UInt8] {
            while true {
                do {
                    return try await client.runOnce("/cache").value { _ in
                        let run = runs.add()
                        if run == 1 { try await ensemble.leader().kill() }
                        return [UInt8(run)]
                    }
                } catch LockError.lost {
                    print("the lease was lost during the leader change")
                }
            }
        }
    }
}
