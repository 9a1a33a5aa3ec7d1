import TestSupport
import Testing
import _ZooKeeperMutex

@testable import ZooKeeper
@testable import ZooKeeperLocks

/// Calls of the recipes behind a client's limit on requests in flight.
@Suite(.lightweight) struct ParkedCleanupTests {
    enum Cleanup: CaseIterable { case result, batch, leftoverNode }

    private func reachLimit(of session: Session, _ link: InterceptedEnsemble.Interceptor) {
        link.setRule { _ in .pause }
        let write = Request.set(.root, data: [UInt8](repeating: 0, count: 900_000), version: 7)
        for _ in 0..<3 { session.submit(write, deadline: .firm(after: .seconds(600))) { _ in } }
    }

    /// After a timeout, it would start again behind all other requests, and might never be sent.
    @Test(arguments: Cleanup.allCases) func cleanupKeepsItsPlaceBeyondTheRequestTimeout(_ cleanup: Cleanup) async throws
    {
        try await InterceptedEnsemble().with { client, link in
            let session = try #require(client.currentSession)
            let call = Task {
                switch cleanup {
                case .result: try await client.runOnce("/payment").run { _ in reachLimit(of: session, link) }
                case .batch:
                    try await client.batchClaim("/rows").withBatch(of: ["a"], upTo: 1) { _ in
                        reachLimit(of: session, link)
                    }
                case .leftoverNode:
                    reachLimit(of: session, link)
                    session.discard(try NodePath("/lock/leftover")) { _ in }
                }
            }
            func parkedWrite() -> RequestID? {
                session.core.withLock { $0.parked.first { $0.request.changesZnodes }?.id }
            }
            try await waitUntil { parkedWrite() != nil }
            let id = try #require(parkedWrite())
            let waitsTomorrow = session.core.withLock { core in
                var requests = core.requests
                _ = requests.removeOverdue(at: .now + .seconds(86_400), hasBacklog: core.hasRequestBacklog)
                return requests.contains(id)
            }
            #expect(waitsTomorrow)
            link.resume()
            try await call.value
        }
    }
}
