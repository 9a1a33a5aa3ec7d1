import TestSupport
import Testing
import _ZooKeeperMutex

@testable import ZooKeeper

/// Tests requests that the transport rejects because its connection is lost, shortly before it reports the loss to the
/// session. The multi-threaded build of the C client does this with transactions.
@Suite(.lightweight) final class SessionTransportErrorTests: Sendable {
    private let transport = RecordingTransport()
    private let results = Locked<[RequestResult]>([])

    private func submit(_ session: Session) {
        session.submit(
            .commit([.delete(NodePath(unchecked: "/a"), version: nil)]), deadline: .firm(after: .seconds(60))
        ) {
            result in
            self.results.withLock { $0.append(result) }
        }
    }

    private func rejectRequests() {
        transport.submitError.withLock { $0 = TransportError(code: .connectionLost, mayBeExecuted: false) }
    }

    private func reconnect(_ session: Session) {
        session.connectionChanged(.disconnected)
        transport.submitError.withLock { $0 = nil }
        session.connectionChanged(.connected(sessionID: 1, timeout: Session.testTimeout, server: nil))
    }

    private func expectOneResult(_ session: Session) throws {
        #expect(results.withLock { $0.isEmpty })
        #expect(transport.ids.count == 1)
        session.complete(try #require(transport.ids.first), .success(.committed([.deleted])))
        #expect(try results.withLock { try $0.map { try $0.get() } } == [.committed([.deleted])])
        session.end(.closed)
        #expect(results.withLock { $0.count } == 1)
    }

    @Test func rejectedRequestWaitsForNextConnection() throws {
        let session = try Session.connected(over: transport)
        rejectRequests()
        submit(session)
        #expect(transport.ids.isEmpty)
        reconnect(session)
        try expectOneResult(session)
    }

    /// Both the disconnect and the reconnect are reported after the transport rejects the request but before `submit`
    /// returns.
    @Test func rejectedRequestIsSentIfAlreadyReconnected() throws {
        let session = try Session.connected(over: transport)
        rejectRequests()
        transport.onRejection.withLock { $0 = { self.reconnect(session) } }
        submit(session)
        try expectOneResult(session)
    }

    @Test func rejectedRequestFailsWhenSessionEnds() throws {
        let session = try Session.connected(over: transport)
        rejectRequests()
        submit(session)
        session.end(.sessionExpired)
        let expected = RequestFailure(.sessionExpired, wasNeverSent: true)
        #expect(results.withLock { $0 } == [.failure(expected)])
    }

    /// The request will never receive a response, so no subscriber may be left waiting for its watch.
    ///
    /// - Parameter ahead: The number of requests parked ahead of it, or `nil` if the session is connected.
    @Test(arguments: [nil, 0, 1]) func requestCancelledDuringRejectionWithdrawsItsWatch(ahead: Int?) async throws {
        let session = try Session.connected(over: transport, isConnected: ahead == nil)
        defer { session.end(.closed) }
        let (node, followerResults, maySend) = (NodePath(unchecked: "/node"), Recorder<Bool>(), Promise<Void>())
        let watch = try session.reserveWatch(on: node, by: .get) { _ in }
        _ = try session.joinWatch(
            on: node, child: "", handler: { _ in }, onResponse: { followerResults.append((try? $0.get()) != nil) })
        if ahead == 1 { submit(session) }
        let requestTask = Task {
            await maySend.value()
            return await session.perform(.get(node, watch: watch), deadline: .firm(after: Session.testTimeout))
        }
        rejectRequests()
        transport.onRejection.withLock { $0 = { requestTask.cancel() } }
        maySend.resolve(())
        if ahead != nil {
            try await waitUntil { session.core.withLock { $0.parked.last?.request.watch != nil } }
            session.connectionChanged(.connected(sessionID: 1, timeout: Session.testTimeout, server: nil))
        }
        #expect(await requestTask.value == .failure(RequestFailure(.cancelled)))
        #expect(followerResults.all == [false])
        #expect(session.core.withLock { $0.watches.count == 0 && $0.requests.count == $0.parked.count })
    }
}
