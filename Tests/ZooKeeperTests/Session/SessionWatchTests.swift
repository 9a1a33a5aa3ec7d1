import TestSupport
import Testing
import _ZooKeeperMutex

@testable import ZooKeeper

/// Tests watches that are shared within a session, including subscribers that wait for the response to another
/// subscriber's request.
@Suite(.lightweight) struct SessionWatchTests {
    private let parent = NodePath(unchecked: "/lock")
    private let node = NodePath(unchecked: "/lock/node")

    /// Records the responses and events that each subscriber receives, in order.
    private final class EventRecorder: Sendable {
        private let entries = Locked<[String]>([])

        private func add<Value>(_ name: String, _ result: Result<Value, RequestFailure>, _ label: String) {
            let outcome = if case .failure(let failure) = result { "\(failure.code)" } else { label }
            entries.withLock { $0.append("\(name): \(outcome)") }
        }

        func requestHandler(_ name: String) -> @Sendable (RequestResult) -> Void { { self.add(name, $0, "answer") } }
        func answer(_ name: String) -> Session.WatchResponseHandler { { self.add(name, $0, "set") } }
        func handler(_ name: String) -> Session.WatchHandler { { self.add(name, $0, "event") } }

        /// Returns and clears the entries recorded since the previous access.
        var newEntries: [String] {
            entries.withLock { entries in
                defer { entries = [] }
                return entries
            }
        }
    }

    /// Joins the watch and sends a request if one is needed. Returns whether a request was sent.
    @discardableResult
    private func join(
        _ session: Session, _ recorder: EventRecorder, _ name: String, within timeout: Duration = .seconds(60)
    ) throws -> Bool {
        let (id, progress) = try session.joinWatch(
            on: parent, child: "node", handler: recorder.handler(name), onResponse: recorder.answer(name))
        let needsRequest = progress == .needsRequest
        if progress == .set { recorder.answer(name)(.success(())) }
        if needsRequest {
            session.submit(
                .get(node, watch: id), deadline: .firm(after: timeout), handler: recorder.requestHandler(name))
        }
        return needsRequest
    }

    private func fire(_ session: Session, _ transport: RecordingTransport) throws {
        session.fired(try #require(transport.watches.first).watch, .deleted)
    }

    private func answer(_ session: Session, _ transport: RecordingTransport, _ failure: ZooKeeperError.Code? = nil)
        throws
    {
        let id = try #require(transport.watches.last).id
        session.complete(
            id, failure.map { .failure(TransportError(code: $0, mayBeExecuted: false)) } ?? .success(.data([], Stat())))
    }

    private func reconnect(_ session: Session) {
        session.connectionChanged(.connected(sessionID: 1, timeout: Session.testTimeout, server: nil))
    }

    private func hasNoWatches(_ session: Session) -> Bool {
        session.core.withLock { $0.watches.count == 0 && $0.watches.bytes == 0 && $0.requests.count == 0 }
    }

    /// Sends a `get` with a watch from a cancellable task, as the client does for its own requests.
    private func get(_ session: Session, _ recorder: EventRecorder) throws -> Task<RequestResult, Never> {
        let id = try session.reserveWatch(on: node, by: .get, handler: recorder.handler("requester"))
        let node = node
        return Task { await session.perform(.get(node, watch: id), deadline: .firm(after: .seconds(60))) }
    }

    private func isCancelled(_ result: RequestResult) -> Bool {
        if case .failure(let failure) = result { failure.code == .cancelled } else { false }
    }

    private func count(_ session: Session, parked: Int) async throws {
        try await waitUntil { session.core.withLock { $0.parked.count } >= parked }
    }

    @Test func oneRequestSetsWatchForAllSubscribers() throws {
        let (transport, recorder) = (RecordingTransport(), EventRecorder())
        let session = try Session.connected(over: transport)
        let sentRequests = try ["first", "second"].map { try join(session, recorder, $0) }
        #expect(sentRequests == [true, false])
        #expect(recorder.newEntries == [])
        try answer(session, transport)
        #expect(recorder.newEntries == ["first: answer", "second: set"])
        #expect(try !join(session, recorder, "third"))
        #expect(recorder.newEntries == ["third: set"])
        try fire(session, transport)
        #expect(recorder.newEntries == ["first: event", "second: event", "third: event"])
        #expect(transport.watches.count == 1)
        #expect(hasNoWatches(session))
        session.end(.closed)
        #expect(recorder.newEntries == [])
    }

    @Test(arguments: [ZooKeeperError.Code.noNode, .notAuthorized, .throttled])
    func serverErrorFailsAllSubscribers(_ code: ZooKeeperError.Code) throws {
        let (transport, recorder) = (RecordingTransport(), EventRecorder())
        let session = try Session.connected(over: transport)
        for name in ["first", "second"] { try join(session, recorder, name) }
        try answer(session, transport, code)
        #expect(recorder.newEntries == ["first: \(code)", "second: \(code)"])
        #expect(hasNoWatches(session))
        session.end(.closed)
        #expect(recorder.newEntries == [])
    }

    @Test func transportErrorFailsAllSubscribers() throws {
        let (transport, recorder) = (RecordingTransport(), EventRecorder())
        let session = try Session.connected(over: transport)
        let (id, _) = try session.joinWatch(
            on: parent, child: "node", handler: recorder.handler("first"), onResponse: recorder.answer("first"))
        // The second subscriber joins after the first has reserved the watch but before it sends its request.
        #expect(try !join(session, recorder, "second"))
        transport.submitError.withLock { $0 = TransportError(code: .invalidArgument, mayBeExecuted: false) }
        session.submit(
            .get(node, watch: id), deadline: .firm(after: .seconds(60)), handler: recorder.requestHandler("first"))
        #expect(recorder.newEntries == ["first: invalidArgument", "second: invalidArgument"])
        #expect(hasNoWatches(session))
        session.end(.closed)
    }

    // MARK: The requester is cancelled

    @Test func cancellingParkedRequestFailsFollowers() async throws {
        let (transport, recorder) = (RecordingTransport(), EventRecorder())
        let session = try Session.connected(over: transport, isConnected: false)
        let requester = try get(session, recorder)
        try await count(session, parked: 1)
        #expect(try !join(session, recorder, "second"))
        requester.cancel()
        #expect(isCancelled(await requester.value))
        #expect(recorder.newEntries == ["second: requestTimedOut"])
        #expect(hasNoWatches(session))
        reconnect(session)
        #expect(transport.watches.isEmpty)
        #expect(recorder.newEntries == [])
        session.end(.closed)
    }

    /// The task is cancelled before the request is submitted.
    @Test func cancellingBeforeSubmissionFailsFollowers() async throws {
        let (transport, recorder) = (RecordingTransport(), EventRecorder())
        let session = try Session.connected(over: transport)
        let id = try session.reserveWatch(on: node, by: .get, handler: recorder.handler("requester"))
        #expect(try !join(session, recorder, "second"))
        let node = node
        let requester = Task {
            withUnsafeCurrentTask { $0?.cancel() }
            return await session.perform(.get(node, watch: id), deadline: .firm(after: .seconds(60)))
        }
        #expect(isCancelled(await requester.value))
        #expect(recorder.newEntries == ["second: requestTimedOut"])
        #expect(transport.watches.isEmpty)
        #expect(hasNoWatches(session))
        session.end(.closed)
    }

    @Test func followerFallsBackToAnotherPendingRequest() async throws {
        let (transport, recorder) = (RecordingTransport(), EventRecorder())
        let session = try Session.connected(over: transport, isConnected: false)
        let requester = try get(session, recorder)
        try await count(session, parked: 1)
        let other = try get(session, recorder)
        try await count(session, parked: 2)
        #expect(try !join(session, recorder, "second"))
        requester.cancel()
        #expect(isCancelled(await requester.value))
        #expect(recorder.newEntries == [])
        reconnect(session)
        try answer(session, transport)
        _ = await other.value
        #expect(recorder.newEntries == ["second: set"])
        try fire(session, transport)
        #expect(recorder.newEntries.sorted() == ["requester: event", "second: event"])
        #expect(hasNoWatches(session))
        session.end(.closed)
    }

    @Test func responseToCancelledRequestReachesFollowers() async throws {
        let (transport, recorder) = (RecordingTransport(), EventRecorder())
        let session = try Session.connected(over: transport)
        let requester = try get(session, recorder)
        try await waitUntil { !transport.watches.isEmpty }
        #expect(try !join(session, recorder, "second"))
        requester.cancel()
        #expect(isCancelled(await requester.value))
        #expect(recorder.newEntries == [])
        // A subscriber that joins now also relies on the cancelled request.
        #expect(try !join(session, recorder, "third"))
        try answer(session, transport)
        #expect(recorder.newEntries == ["second: set", "third: set"])
        try fire(session, transport)
        #expect(recorder.newEntries == ["second: event", "third: event"])
        #expect(hasNoWatches(session))
        session.end(.closed)
    }

    // MARK: The request times out

    @Test func responseAfterTimeoutReachesFollowers() async throws {
        let (transport, recorder) = (RecordingTransport(), EventRecorder())
        let session = try Session.connected(over: transport)
        let late = Promise<Void>()
        let (id, _) = try session.joinWatch(
            on: parent, child: "node", handler: recorder.handler("first"), onResponse: recorder.answer("first"))
        session.submit(.get(node, watch: id), deadline: .firm(after: .milliseconds(10))) {
            recorder.requestHandler("first")($0)
            late.resolve(())
        }
        #expect(try !join(session, recorder, "second"))
        await late.value()
        #expect(recorder.newEntries == ["first: requestTimedOut"])
        try answer(session, transport)
        #expect(recorder.newEntries == ["second: set"])
        try fire(session, transport)
        #expect(recorder.newEntries == ["second: event"])
        #expect(hasNoWatches(session))
        session.end(.closed)
    }

    @Test func timeoutOfParkedRequestFailsFollowers() async throws {
        let (transport, recorder) = (RecordingTransport(), EventRecorder())
        let session = try Session.connected(over: transport, isConnected: false)
        let late = Promise<Void>()
        let (id, _) = try session.joinWatch(
            on: parent, child: "node", handler: recorder.handler("first"), onResponse: recorder.answer("first"))
        #expect(try !join(session, recorder, "second"))
        session.submit(.get(node, watch: id), deadline: .firm(after: .milliseconds(10))) {
            recorder.requestHandler("first")($0)
            late.resolve(())
        }
        await late.value()
        #expect(recorder.newEntries.sorted() == ["first: requestTimedOut", "second: requestTimedOut"])
        #expect(hasNoWatches(session))
        reconnect(session)
        #expect(transport.watches.isEmpty)
        session.end(.closed)
    }

    // MARK: Disconnects and session expiry

    @Test func connectionLossBeforeResponseFailsAllSubscribers() throws {
        let (transport, recorder) = (RecordingTransport(), EventRecorder())
        let session = try Session.connected(over: transport)
        for name in ["first", "second"] { try join(session, recorder, name) }
        session.connectionChanged(.disconnected)
        #expect(recorder.newEntries == [])
        try answer(session, transport, .connectionLost)
        #expect(recorder.newEntries == ["first: connectionLost", "second: connectionLost"])
        #expect(hasNoWatches(session))
        reconnect(session)
        let sentRequests = try ["first", "second"].map { try join(session, recorder, $0) }
        #expect(sentRequests == [true, false])
        try answer(session, transport)
        #expect(recorder.newEntries == ["first: answer", "second: set"])
        session.end(.closed)
        #expect(recorder.newEntries == ["first: closed", "second: closed"])
    }

    /// After a reconnect, the server reports missed changes in no particular order.
    @Test func watchFromPreviousConnectionIsRequestedAgain() throws {
        let (transport, recorder) = (RecordingTransport(), EventRecorder())
        let session = try Session.connected(over: transport)
        try join(session, recorder, "first")
        try answer(session, transport)
        session.connectionChanged(.disconnected)
        let sentRequests = try ["second", "third"].map { try join(session, recorder, $0) }
        #expect(sentRequests == [true, false])
        reconnect(session)
        try #require(transport.watches.count == 2)
        #expect(recorder.newEntries == ["first: answer"])
        // The znode was deleted. Subscribers with a pending read do not get the event, because the response reports it.
        try fire(session, transport)
        #expect(recorder.newEntries == ["first: event"])
        try answer(session, transport, .noNode)
        #expect(recorder.newEntries == ["second: noNode", "third: noNode"])
        #expect(hasNoWatches(session))
        session.end(.closed)
    }

    @Test func sessionEndNotifiesEachHandlerOnce() throws {
        let (transport, recorder) = (RecordingTransport(), EventRecorder())
        let session = try Session.connected(over: transport)
        for name in ["first", "second"] { try join(session, recorder, name) }
        let id = try #require(transport.watches.first).id
        session.connectionChanged(.expired)
        #expect(
            recorder.newEntries.sorted() == [
                "first: sessionExpired", "first: sessionExpired", "second: sessionExpired",
            ])
        // A late response is ignored, as a late failure would be.
        session.complete(id, .success(.data([], Stat())))
        try fire(session, transport)
        #expect(recorder.newEntries == [])
        #expect(hasNoWatches(session))
        #expect(throws: RequestFailure(.sessionExpired, wasNeverSent: true)) { try join(session, recorder, "third") }
        #expect(recorder.newEntries == [])
    }

    // MARK: Followers unsubscribe

    @Test func unsubscribedHandlerReceivesNoEvent() throws {
        let (transport, recorder) = (RecordingTransport(), EventRecorder())
        let session = try Session.connected(over: transport)
        try join(session, recorder, "first")
        let (second, _) = try session.joinWatch(
            on: parent, child: "node", handler: recorder.handler("second"), onResponse: recorder.answer("second"))
        session.unsubscribe(from: second)
        try answer(session, transport)
        let third = try session.joinWatch(
            on: parent, child: "node", handler: recorder.handler("third"), onResponse: recorder.answer("third"))
        #expect(third.progress == .set)
        session.unsubscribe(from: third.id)
        #expect(recorder.newEntries == ["first: answer", "second: set"])
        try fire(session, transport)
        #expect(recorder.newEntries == ["first: event"])
        #expect(hasNoWatches(session))
        session.end(.closed)
    }
}
