import Locking
import Logging
import TestSupport
import Testing

@testable import ZooKeeper

@Suite(.light) struct SessionLeaseTests {
    /// Has no connection, and counts who asks for one.
    private final class Unconnected: Transport {
        private let looks = Locked(0)
        let wasLookedAtThrice = Promise<Void>()

        var hasNoConnection: Bool {
            let count = looks.withLock { looks in
                looks += 1
                return looks
            }
            if count == 3 { wasLookedAtThrice.resolve(()) }
            return true
        }

        func open(timeout: Duration, for session: Session) throws(ZooKeeperError) {}
        func submit(_ request: Request, _ id: RequestID) -> Refusal? { nil }
        func close() {}
    }

    /// Otherwise the first lock of a client that had to wait for its servers is lost soon after, or waits although it is free.
    @Test func theTimeBeforeTheFirstConnectionDoesNotCount() async throws {
        let (transport, timeout) = (Unconnected(), Duration.seconds(1))
        let session = try Session(over: .other(transport), timeout: timeout, logger: Logger(label: "test")) { _, _ in }
        let began = Uptime.now
        await transport.wasLookedAtThrice.value()
        session.linkChanged(.connected(sessionID: 1, timeout: timeout, server: nil))
        let floor = session.core.withLock { $0.lease.clock.floor }
        #expect(try #require(floor) > began)
        session.end(.closed)
    }

    /// Otherwise nothing would prove the session for a while, and a lock whose znode this client may not read would be lost.
    @Test func aProofThatMeetsAReleaseIsMadeAgain() async throws {
        let (transport, timeout) = (RecordingTransport(), Duration.seconds(4))
        let session = try Session(over: .other(transport), timeout: timeout, logger: Logger(label: "test")) { _, _ in }
        session.linkChanged(.connected(sessionID: 1, timeout: timeout, server: nil))
        func proofs(of path: String) -> [RequestID] {
            transport.requests.withLock { requests in
                requests.compactMap { request, id in
                    if case .commit([.check(NodePath(unchecked: path), version: nil)]) = request { id } else { nil }
                }
            }
        }
        func proof(of path: String) async -> RequestID {
            while true {
                if let id = proofs(of: path).first { return id }
                await Task.yield()
            }
        }
        var refusal = Refusal(code: .notAuthorized, mayBeExecuted: false, failedOperation: 0)
        _ = session.keepProven(NodePath(unchecked: "/a/unreadable"), onEnd: { _ in })
        session.complete(await proof(of: "/a/unreadable"), .failure(refusal))
        session.complete(await proof(of: "/a"), .success(.committed([])))

        let other = session.keepProven(NodePath(unchecked: "/b/released"), onEnd: nil)
        let late = await proof(of: "/b/released")
        session.stopProving(other)
        refusal.code = .noNode
        #expect(proofs(of: "/a").count == 1)
        session.complete(late, .failure(refusal))
        #expect(proofs(of: "/a").count == 2)
        session.end(.closed)
    }
}
