import Locking
import TestSupport
import Testing

@testable import ZooKeeper

/// Requests that the transport does not take because its connection is lost, which the session learns a moment later.
/// The C client's multi-threaded build does this with transactions.
@Suite(.light) final class SessionRefusalTests: Sendable {
    private let transport = RecordingTransport()
    private let answers = Locked<[RequestResult]>([])

    private func submit(_ session: Session) {
        session.submit(.commit([.delete(NodePath(unchecked: "/a"), version: nil)]), deadline: .now + .seconds(60)) {
            result in
            self.answers.withLock { $0.append(result) }
        }
    }

    private func refuse() {
        transport.refusal.withLock { $0 = Refusal(code: .connectionLost, mayBeExecuted: false) }
    }

    private func reconnect(_ session: Session) {
        session.linkChanged(.disconnected)
        transport.refusal.withLock { $0 = nil }
        session.linkChanged(.connected(sessionID: 1, timeout: Session.testTimeout, server: nil))
    }

    private func expectOneAnswer(_ session: Session) throws {
        #expect(answers.withLock { $0.isEmpty })
        #expect(transport.ids.count == 1)
        session.complete(try #require(transport.ids.first), .success(.committed([.deleted])))
        #expect(try answers.withLock { try $0.map { try $0.get() } } == [.committed([.deleted])])
        session.end(.closed)
        #expect(answers.withLock { $0.count } == 1)
    }

    @Test func theRequestWaitsForTheNextConnection() throws {
        let session = try Session.connected(over: transport)
        refuse()
        submit(session)
        #expect(transport.ids.isEmpty)
        reconnect(session)
        try expectOneAnswer(session)
    }

    /// The loss and the next connection are both reported between the refusal and its return.
    @Test func theRequestGoesOutOnAConnectionThatIsOpenAlready() throws {
        let session = try Session.connected(over: transport)
        refuse()
        transport.whenRefusing.withLock { $0 = { self.reconnect(session) } }
        submit(session)
        try expectOneAnswer(session)
    }

    @Test func theRequestFailsWhenTheSessionEnds() throws {
        let session = try Session.connected(over: transport)
        refuse()
        submit(session)
        session.end(.sessionExpired)
        let expected = RequestFailure(.sessionExpired, wasNeverSent: true)
        #expect(answers.withLock { $0 } == [.failure(expected)])
    }

    /// No answer comes for such a request, so nobody may go on waiting for its watch.
    ///
    /// - Parameter ahead: how many requests wait for the connection ahead of it; `nil` if there is a connection.
    @Test(arguments: [nil, 0, 1]) func aRequestThatIsCancelledMeanwhileWithdrawsItsWatch(ahead: Int?) async throws {
        let session = try Session.connected(over: transport, isConnected: ahead == nil)
        defer { session.end(.closed) }
        let (node, told, mayAsk) = (NodePath(unchecked: "/node"), Recorder<Bool>(), Promise<Void>())
        let watch = try session.reserveWatch(on: node, by: .get) { _ in }
        _ = try session.joinWatch(
            on: node, child: "", handler: { _ in }, answer: { told.append((try? $0.get()) != nil) })
        if ahead == 1 { submit(session) }
        let asking = Task {
            await mayAsk.value()
            return await session.perform(.get(node, watch: watch), deadline: .now + Session.testTimeout)
        }
        refuse()
        transport.whenRefusing.withLock { $0 = { asking.cancel() } }
        mayAsk.resolve(())
        if ahead != nil {
            while session.core.withLock({ $0.parked.last?.request.watch == nil }) { await Task.yield() }
            session.linkChanged(.connected(sessionID: 1, timeout: Session.testTimeout, server: nil))
        }
        #expect(await asking.value == .failure(RequestFailure(.cancelled)))
        #expect(told.all == [false])
        #expect(session.core.withLock { $0.watches.count == 0 && $0.requests.count == $0.parked.count })
    }
}
