import TestSupport
import Testing
import _ZooKeeperMutex

@testable import ZooKeeper

/// Races at the moment when a session ends or reconnects.
@Suite(.lightweight) struct SessionChangeTests {
    /// Connects immediately, and passes each request to a closure on the caller's thread.
    private final class Peer: Transport {
        private let session = Locked<Session?>(nil)
        private let receive: @Sendable (Session, Request, RequestID) -> TransportError?

        init(_ receive: @escaping @Sendable (Session, Request, RequestID) -> TransportError?) { self.receive = receive }

        func open(timeout: Duration, for session: Session) throws(ZooKeeperError) {
            self.session.withLock { $0 = session }
            session.connectionChanged(.connected(sessionID: 1, timeout: timeout, server: nil))
        }

        func submit(_ request: Request, _ id: RequestID) -> TransportError? {
            session.withLock(\.self).flatMap { receive($0, request, id) }
        }

        func close() { session.withLock { $0 = nil } }
    }

    @Test func credentialAcceptedDuringExpiryIsSentInNextSession() async throws {
        let (sessions, presentedIn, isReplaced) = (Counter(), Recorder<Int>(), Latch())
        let client = try await ZooKeeperClient.connect(.toleratingRestarts("peer:2181")) {
            let number = sessions.add()
            return Peer { session, request, id in
                session.complete(id, .success(.done))
                if number == 2 { isReplaced.open() }
                guard case .authenticate = request else { return nil }
                presentedIn.append(number)
                guard number == 1 else { return nil }
                // Block the caller until the next session is open.
                session.connectionChanged(.expired)
                isReplaced.wait(atMost: .seconds(60))
                return nil
            }
        }
        try await client.authenticate(.digest(user: "shop", password: "secret"))
        #expect(presentedIn.all == [1, 2])
        await client.close()
    }

    /// A session does not count as connected until its parked requests have been submitted, and this test makes that
    /// submission fail.
    @Test func sessionJustAcceptedByServerIsNotAbandoned() async throws {
        let (sessions, old, link) = (Counter(), Promise<Session>(), Promise<Session.ConnectionStatus>())
        let timeout = Duration.seconds(1)
        // Idle sessions send a `sync` of the root, which must succeed.
        let rejectedPath = try NodePath("/rejected")
        let probeRequests = Counter()
        let client = try await ZooKeeperClient.connect(.quiet("peer:2181", sessionTimeout: timeout)) {
            let isProbe = sessions.add() == 2
            return Peer { session, request, id in
                if case .sync(rejectedPath) = request {
                    return TransportError(code: .connectionLost, mayBeExecuted: false)
                }
                guard isProbe, case .exists = request, let old = old.current, probeRequests.add() == 1 else {
                    session.complete(id, .success(.done))
                    return nil
                }
                old.submit(.sync(rejectedPath), deadline: .firm(after: Session.testTimeout)) { _ in }
                // The keeper compares the two sessions on the timer thread, so using the same thread keeps the order
                // deterministic on a busy machine.
                TimerThread.shared.schedule(at: .now) {
                    session.complete(id, .success(.done))
                    old.connectionChanged(.connected(sessionID: 1, timeout: timeout, server: nil))
                    TimerThread.shared.schedule(at: .now + timeout * 3 / 4) { link.resolve(old.connectionStatus) }
                }
                return nil
            }
        }
        let (session, states) = (try #require(client.keeper.currentSession), client.states)
        old.resolve(session)
        session.connectionChanged(.disconnected)
        #expect(await link.valueUnlessCancelled() == .suspended)
        // The client still abandons the session if no server accepts it afterwards.
        _ = await first(of: states) { $0 == .expired }
        await client.close()
    }
}
