#if ServiceLifecycleSupport
import ServiceLifecycleTestKit
import TestSupport
import Testing
import ZooKeeperTestKit

@testable import ZooKeeper
@testable import ZooKeeperLocks

@Suite(.lightweight) struct ObserverShutdownTests {
    enum Observed: CaseIterable {
        case leaders, views, queue

        func sequence(on client: ZooKeeperClient) throws -> any AsyncSequence & Sendable {
            switch self {
            case .leaders: try client.election("/e").leaders
            case .views: try client.election("/e").leaderViews
            case .queue: try client.queueChanges(of: "/e")
            }
        }
    }

    @Test(arguments: Observed.allCases, [false, true]) func shutdownEndsTheSequence(observed: Observed, ofClient: Bool)
        async throws
    {
        try await InterceptedEnsemble().with(InterceptedEnsemble.patient.with(behavior: .v4)) { client, _ in
            let (sequence, elements) = (try observed.sequence(on: client), Counter())
            try await testGracefulShutdown { trigger in
                let observer = Task { for try await _ in sequence { elements.add() } }
                try await waitUntil { elements.value > 0 }
                if ofClient { await client.shutDown() } else { trigger.triggerGracefulShutdown() }
                await #expect(throws: Never.self) { try await observer.value }
            }
        }
    }

    @Test(arguments: Observed.allCases, [false, true]) func sequenceContinuesInABodyAndBeforeVersion4(
        observed: Observed, inBody: Bool
    ) async throws {
        try await InterceptedEnsemble().with(InterceptedEnsemble.patient.with(behavior: inBody ? .v4 : .v3)) {
            client, _ in
            func yieldsAnElement() async throws -> Bool {
                for try await _ in try observed.sequence(on: client) { return true }
                return false
            }
            let continues = try await testGracefulShutdown { trigger in
                trigger.triggerGracefulShutdown()
                guard inBody else { return try await yieldsAnElement() }
                return try await client.lock("/l").withLock { _ in
                    await client.shutDown()
                    return try await yieldsAnElement()
                }
            }
            #expect(continues)
        }
    }
}
#endif
