import TestSupport
import Testing
import ZooKeeperTestKit

@testable import ZooKeeper

/// Keeps a client's backlog longer than its request timeout, however fast the machine is.
///
/// In each round, the link carries the requests in flight, and the backlog is refilled. A round lasts at least one request
/// timeout, and a new request needs several rounds to be sent.
struct OverloadedLink: Sendable {
    static let requestTimeout = Duration.milliseconds(20)
    static var configuration: ZooKeeperClient.Configuration {
        var configuration = MemoryEnsemble.testConfiguration
        configuration.requestTimeout = requestTimeout
        return configuration
    }

    /// Three of these fill the limit on requests in flight. The server rejects them because of their version.
    private static let write = Request.set(.root, data: [UInt8](repeating: 0, count: 900_000), version: 7)

    private let session: Session
    private let interceptor: InterceptedEnsemble.Interceptor
    private let pending = Counter()

    /// Stops the link, and creates the backlog.
    init(of client: ZooKeeperClient, _ interceptor: InterceptedEnsemble.Interceptor) throws {
        session = try #require(client.currentSession)
        self.interceptor = interceptor
        interceptor.setRule { _ in .pause }
        fill()
    }

    /// Submits writes until `count` of them are pending.
    func fill(upTo count: Int = 12) {
        for _ in 0..<max(0, count - pending.value) {
            pending.add()
            session.submit(Self.write, deadline: .firm(after: .seconds(600))) { [pending] _ in pending.add(-1) }
        }
    }

    /// Runs rounds for as long as `body` does, and then ends the overload.
    func run(during body: () async throws -> Void) async rethrows {
        let rounds = Task {
            while !Task.isCancelled {
                fill()
                await waitForTimers(dueWithin: Self.requestTimeout)
                interceptor.resume { _ in .pause }
            }
            interceptor.resume()
        }
        defer { rounds.cancel() }
        try await body()
    }
}
