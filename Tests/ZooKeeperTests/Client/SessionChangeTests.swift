import Locking
import TestSupport
import Testing

@testable import ZooKeeper

/// What happens at the very moment when a session ends or comes back.
@Suite(.light) struct SessionChangeTests {
    /// Connects at once, and passes each request to a closure on the caller's thread.
    private final class Peer: Transport {
        private let session = Locked<Session?>(nil)
        private let receive: @Sendable (Session, Request, RequestID) -> Refusal?

        init(_ receive: @escaping @Sendable (Session, Request, RequestID) -> Refusal?) { self.receive = receive }

        var hasNoConnection: Bool { false }

        func open(timeout: Duration, for session: Session) throws(ZooKeeperError) {
            self.session.withLock { $0 = session }
            session.linkChanged(.connected(sessionID: 1, timeout: timeout, server: nil))
        }

        func submit(_ request: Request, _ id: RequestID) -> Refusal? {
            session.withLock(\.self).flatMap { receive($0, request, id) }
        }

        func close() { session.withLock { $0 = nil } }
    }

    @Test func aCredentialThatIsAcceptedAsItsSessionExpiresReachesTheNext() async throws {
        let (sessions, presentedIn, isReplaced) = (Counter(), Recorder<Int>(), Latch())
        let client = try await ZooKeeperClient.connect(.brief("peer:2181")) {
            let number = sessions.add()
            return Peer { session, request, id in
                session.complete(id, .success(.done))
                if number == 2 { isReplaced.open() }
                guard case .authenticate = request else { return nil }
                presentedIn.append(number)
                guard number == 1 else { return nil }
                // The caller goes on only when the next session is open.
                session.linkChanged(.expired)
                isReplaced.wait(atMost: .seconds(60))
                return nil
            }
        }
        try await client.authenticate(.digest(user: "shop", password: "secret"))
        #expect(presentedIn.all == [1, 2])
        await client.close()
    }
}
