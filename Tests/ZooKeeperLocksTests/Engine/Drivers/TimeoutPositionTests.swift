import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit

@testable import ZooKeeperLocks

@Suite(.lightweight) struct TimeoutPositionTests {
    enum Recipe: CaseIterable { case lock, multiLock, keyArray, stripedLock, turn }

    private static let turns = DistributedLock.Options(fairness: .perProcess(maxConsecutive: 4, linger: .zero))

    private func acquire(_ recipe: Recipe, _ client: ZooKeeperClient, timeout: Duration?) async throws -> Lease {
        switch recipe {
        case .lock: try await client.lock("/r/a").acquire(timeout: timeout)
        case .multiLock: try await client.multiLock(["/r/0", "/r/a"]).acquire(timeout: timeout)
        case .keyArray: try await client.keyedLock("/r").acquire(["a", "b"], timeout: timeout)
        case .stripedLock: try await client.stripedLock("/r", stripes: 4).acquire(["a"], timeout: timeout)
        case .turn: try await client.lock("/r/a", options: Self.turns).acquire(timeout: timeout)
        }
    }

    /// The call watches only its predecessor, so it is not notified when the first two holders leave.
    @Test(arguments: Recipe.allCases) func timeoutNamesTheCurrentHolder(recipe: Recipe) async throws {
        try await MemoryEnsemble().with { client in
            let first = try await acquire(recipe == .stripedLock ? recipe : .lock, client, timeout: nil)
            let path = try #require(first.node.parent)
            var holders = [Task<Lease, any Error> { first }]
            for index in 1..<5 {
                holders.append(Task { try await client.lock(path, options: .init(label: "\(index)")).acquire() })
                try await waitUntil { try await client.queue(of: path).entries.count == index + 1 }
            }
            // Another task keeps the process's contender in the queue.
            let other = recipe == .turn ? Task { try await acquire(recipe, client, timeout: nil) } : nil
            defer { for task in holders + [other] { task?.cancel() } }
            let deadline = ContinuousClock.now + .seconds(3)
            let call = Task { try await acquire(recipe, client, timeout: .seconds(3)) }
            try await waitUntil { try await client.queue(of: path).entries.count == 6 || .now > deadline }
            for holder in holders[..<2] { try await holder.value.release() }
            guard .now < deadline else { return print("skipped: the holders did not leave before the timeout") }

            let error = await #expect(throws: LockError.self) { try await call.value }
            guard case .timedOut(_, let ahead?, let holder) = error else { throw try #require(error) }
            #expect(holder?.owner?.label == "2")
            #expect(recipe == .turn ? (3...4).contains(ahead) : ahead == 3)
        }
    }

    /// A call that waits for a listing is always late, whereas a busy machine delays only some attempts.
    @Test func timeoutOfATurnAwaitsNoListingDuringAnOutage() async throws {
        try await waitUntil {
            let ensemble = MemoryEnsemble()
            return try await ensemble.with { client in
                let holder = try await acquire(.lock, client, timeout: nil)
                let other = Task { try await acquire(.turn, client, timeout: nil) }
                defer { withExtendedLifetime(holder) { other.cancel() } }
                try await waitUntil { try await client.queue(of: "/r/a").entries.count == 2 }
                try await ensemble.disconnect(client)
                let start = ContinuousClock.now
                await #expect(throws: LockError.self) { try await acquire(.turn, client, timeout: .milliseconds(10)) }
                let elapsed = ContinuousClock.now - start
                try await ensemble.reconnect(client)
                return elapsed < Timeout.readLimit
            }
        }
    }
}
