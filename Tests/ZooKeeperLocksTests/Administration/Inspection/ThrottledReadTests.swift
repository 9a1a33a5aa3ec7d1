import TestSupport
import Testing

@testable import ZooKeeper
@testable import ZooKeeperLocks

@Suite(.lightweight) struct ThrottledReadTests {
    @Test func readinessCheckRetriesUntilItsTimeout() async throws {
        try await InterceptedEnsemble().with { client, interceptor in
            let count = Counter()
            interceptor.setRule { !$0.operations.isEmpty && count.add() <= 3 ? .reject(.throttled) : .forward }
            try await client.checkReadiness(timeout: .seconds(600))
            interceptor.setRule { _ in .reject(.throttled) }
            await #expect(throws: ZooKeeperError.self) { try await client.checkReadiness(timeout: .milliseconds(50)) }
            interceptor.resume()
        }
    }

    @Test func searchSurvivesThrottledRequests() async throws {
        try await InterceptedEnsemble().with { client, interceptor in
            let (lease, count) = (try await client.lock("/a/b").acquire(), Counter())
            interceptor.setRule { $0.path == lease.path && count.add() <= 2 ? .reject(.throttled) : .forward }
            #expect(try await client.locks(under: .root).map(\.path) == [lease.path])
            await lease.release()
        }
    }
}
