import TestSupport
import Testing
import ZooKeeperLocks
import ZooKeeperTestKit

@testable import ZooKeeper

/// A release of finished items waits for their records.
@Suite(.lightweight) struct BatchRecordTests {
    private let items = (0..<600).map { "row-\($0)" }

    @Test func batchSendsItsRecordsTogetherAndReturnsOnlyAfterThem() async throws {
        let ensemble = InterceptedEnsemble()
        try await ensemble.with { client, interceptor in
            let hasReturned = Promise<Void>()
            let worker = Task {
                try await client.batchClaim("/rows").withBatch(of: items, upTo: items.count) { _ in
                    interceptor.setRule { _ in .pause }
                }
                hasReturned.resolve(())
            }
            try await waitUntil { interceptor.held.contains(where: \.changesZnodes) }
            await waitForTimers(dueWithin: .seconds(2))
            #expect(hasReturned.current == nil)
            try await waitUntil(within: .seconds(30)) {
                interceptor.held.flatMap(\.operations).count { $0.path.parent?.name == "claims" } == items.count
            }
            interceptor.resume()
            try await worker.value
        }
        try await ensemble.with { client, _ in
            let entries = try await client.batchClaim("/rows").entries()
            #expect(entries.isEmpty)
        }
    }

    @Test func releaseEndsWithTheLeaseIfTheServersAreSilent() async throws {
        let configuration = MemoryEnsemble.testConfiguration.with(sessionTimeout: .seconds(4))
        try await InterceptedEnsemble(tick: 1000).with(configuration) { client, interceptor in
            let batch = try await client.batchClaim("/rows").claim(["a"], upTo: 1)
            interceptor.setRule { _ in .pause }
            try await within(.seconds(60)) { await batch.release() }
            #expect(!batch.isHeld)
            interceptor.resume()
        }
    }

    @Test func closeWaitsForRecordsThatAreBeingSent() async throws {
        let ensemble = InterceptedEnsemble()
        var configuration = MemoryEnsemble.testConfiguration.with(sessionTimeout: .seconds(600))
        configuration.stopMargin = .seconds(60)
        try await ensemble.with(configuration) { client, interceptor in
            let batch = try await client.batchClaim("/rows").claim(["a"], upTo: 1)
            interceptor.setRule { _ in .pause }
            async let release: Void = batch.release()
            try await waitUntil { interceptor.held.contains(where: \.changesZnodes) }
            async let close: Void = client.close()
            await waitForTimers(dueWithin: .milliseconds(200))
            interceptor.resume()
            _ = await (release, close)
        }
        try await ensemble.with { client, _ in
            let entries = try await client.batchClaim("/rows").entries()
            #expect(entries.isEmpty)
        }
    }
}
