import Glibc
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperFaultKit
import ZooKeeperLocks
import ZooKeeperTestKit

extension FaultTests {
    /// Tests a holder whose server is partitioned from its peers but has not yet detected the partition.
    @Suite(.exclusive, .serialized, .toleratesSchedulingDelay(upTo: .milliseconds(50))) struct PartitionedHolders {
        /// The number of rounds, because the outcome depends on timing. Set `FAULT_RUNS=20` for a thorough run.
        private static let rounds = getenv("FAULT_RUNS").flatMap { Int(String(cString: $0)) } ?? 3

        @Test func `A holder on an isolated follower is stopped before another client is granted the lock`()
            async throws
        {
            let rounds = Self.rounds
            var random = SeededGenerator(seed: 42)
            var configuration = TestEnsemble.Configuration()
            configuration.tickTime = .milliseconds(500)
            configuration.syncLimit = 20
            let recorder = LockHistory.Recorder()
            // Check safety even if a round throws, because the test may then be repeated with a new history.
            defer {
                var checker = HistoryChecker()
                checker.rules.subtract([.orphanNode, .stuckWaiter, .lateCancellation])
                #expect(checker.verdict(on: recorder.history).violations == [])
            }
            try await PartitionableEnsemble.with(configuration: configuration) { partitionable in
                let leader = try await partitionable.ensemble.leader()
                let follower = try #require(try await partitionable.ensemble.followers().first)
                try await ZooKeeperClient.with(.quiet(leader.connectString)) { other in
                    let path = try NodePath("/lock")
                    try await other.ensureExists(path, mode: .persistent)
                    let observing = Task { try await recorder.observe(path, through: other) }
                    for round in 1...rounds {
                        let holding = ZooKeeperClient.Configuration.quiet(
                            follower.connectString, sessionTimeout: .seconds(2))
                        try await ZooKeeperClient.with(holding) { holder in
                            // Vary the hold time to cover both new and old leases, and any point between two
                            // heartbeats.
                            let hold = Duration.seconds(2) * Double.random(in: 0...1.2, using: &random)
                            try await runRound(round, holder, other, path, recorder) {
                                try await Task.sleep(for: hold)
                                await partitionable.isolate(follower)
                            }
                            let states = holder.states
                            await partitionable.heal()
                            _ = await first(of: states) { $0 == .connected }
                        }
                    }
                    for try await names in other.childrenChanges(of: path) where names.isEmpty { break }
                    observing.cancel()
                    _ = await observing.result
                }
            }
            // The last znode may have been deleted after the observer stopped.
            var checker = HistoryChecker()
            checker.rules.remove(.orphanNode)
            let verdict = checker.verdict(on: recorder.history)
            print(verdict)
            // This adds the rules about lateness to the deferred check.
            #expect(verdict.isClean, .timing)
            #expect(verdict.grants == 2 * rounds)
            #expect(verdict.margins.count == rounds, .timing)
            #expect(verdict.margins.allSatisfy { $0.duration > .zero }, .timing)
        }

        /// Lets `holder` acquire the lock and `other` wait for it, then isolates the holder's follower.
        private func runRound(
            _ round: Int, _ holder: ZooKeeperClient, _ other: ZooKeeperClient, _ path: NodePath,
            _ recorder: LockHistory.Recorder, _ isolate: () async throws -> Void
        ) async throws {
            let (isolatedHolder, next) = (
                LockHistory.Contender("isolated \(round)"), LockHistory.Contender("next \(round)")
            )
            let (grants, granted) = AsyncStream.makeStream(of: Void.self)
            let (places, placed) = AsyncStream.makeStream(of: Void.self)
            let held = Task {
                recorder.record(.asked(isolatedHolder))
                try await holder.lock(path.string).withLock { lease in
                    recorder.record(.entered(isolatedHolder, node: lease.node, czxid: lease.fencingToken.rawValue))
                    recorder.record(.granted(isolatedHolder, token: lease.fencingToken, validUntil: lease.validUntil))
                    granted.yield()
                    await withTaskCancellationHandler {
                        while !Task.isCancelled {
                            try? await Task.sleep(for: .milliseconds(10))
                            recorder.record(.renewed(isolatedHolder, validUntil: lease.validUntil))
                        }
                    } onCancel: {
                        recorder.record(.cancelled(isolatedHolder))
                    }
                    recorder.record(.bodyEnded(isolatedHolder))
                }
            }
            _ = await grants.first { _ in true }
            let waiting = Task {
                recorder.record(.asked(next))
                let lease = try await other.lock(path.string).acquire(
                    onPosition: {
                        recorder.record(.entered(next, node: $0.node, czxid: $0.fencingToken.rawValue))
                        placed.yield()
                    })
                recorder.record(.granted(next, token: lease.fencingToken, validUntil: lease.validUntil))
                recorder.record(.bodyEnded(next))
                recorder.record(.released(next))
                await lease.release()
            }
            _ = await places.first { _ in true }
            try await isolate()
            try await waiting.value
            let error = await #expect(throws: LockError.self) { try await held.value }
            guard case .lost = error else {
                Issue.record("expected LockError.lost, but got \(String(describing: error))")
                return
            }
        }
    }
}
