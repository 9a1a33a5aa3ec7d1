import TestSupport
import Testing
import _ZooKeeperMutex

@testable import ZooKeeper

/// Requests count towards the limit on bytes in flight, even if their callers have stopped waiting.
@Suite(.lightweight) struct SessionBacklogTests {
    private static let data = [UInt8](repeating: 1, count: 990_000)
    private static let write = Request.set(.root, data: data, version: nil)
    private let transport = RecordingTransport()
    private let lost = TransportError(code: .connectionLost, mayBeExecuted: false)

    private var laterOperations: [String] { transport.requests.withLock { $0.dropFirst(3).map(\.request.operation) } }

    private func cancelWrite(in session: Session) async throws {
        let task = Task { await session.perform(Self.write, deadline: .firm(after: .seconds(900))) }
        try await waitUntil { session.core.withLock { $0.requests.earliestDeadline != nil } }
        task.cancel()
        _ = await task.value
    }

    /// Returns a session with three abandoned writes in its transport, and two parked requests.
    private func congestedSession() async throws -> Session {
        let session = try Session.connected(over: transport)
        for _ in 0..<12 { try await cancelWrite(in: session) }
        for request in [Request.sync(.root), .getACL(.root)] {
            session.submit(request, deadline: .firm(after: .seconds(900))) { _ in }
        }
        try #require(transport.ids.count == 3)
        return session
    }

    @Test(arguments: 0..<3) func timedOutWritesAreNotSentAboveTheLimit(kind: Int) async throws {
        let requests = [
            Self.write, .create(.root, data: Self.data, mode: .persistent, acl: [.open]),
            .commit([.set(.root, data: Self.data, version: nil)]),
        ]
        let session = try Session.connected(over: transport)
        defer { session.end(.closed) }
        for index in 0..<20 {
            let result = await session.perform(requests[kind], deadline: .firm(after: .zero))
            let failure = #expect(throws: RequestFailure.self) { try result.get() }
            #expect(failure?.code == .requestTimedOut && failure?.outcomeIsUnknown == (index < 3))
        }
        #expect(transport.ids.count == 3)
        #expect(session.core.withLock { $0.parked.count } == 0)
    }

    @Test func writesWithWaitingCallersAreLimitedToo() throws {
        let session = try Session.connected(over: transport)
        defer { session.end(.closed) }
        for _ in 0..<20 { session.submit(Self.write, deadline: .firm(after: .seconds(900))) { _ in } }
        #expect(transport.ids.count == 3)
    }

    @Test func cancelledWritesDoNotStayParked() async throws {
        let session = try Session.connected(over: transport, isConnected: false)
        defer { session.end(.closed) }
        for _ in 0..<20 { try await cancelWrite(in: session) }
        #expect(session.core.withLock { $0.parked.count } == 0)
    }

    @Test func responseResumesSendingInOrder() async throws {
        let session = try await congestedSession()
        defer { session.end(.closed) }
        transport.beforeNextRequest.withLock {
            $0 = { session.submit(.get(.root, watch: nil), deadline: .firm(after: .seconds(900))) { _ in } }
        }
        session.complete(transport.ids[0], .success(.done))
        session.submit(Self.write, deadline: .firm(after: .seconds(900))) { _ in }
        #expect(laterOperations == ["sync", "get ACL", "get", "set"])
    }

    @Test(arguments: [false, true]) func reconnectResumesSendingInOrder(isLostWhileResuming: Bool) async throws {
        let session = try await congestedSession()
        defer { session.end(.closed) }
        if isLostWhileResuming {
            transport.submitError.withLock { $0 = lost }
            session.complete(transport.ids[0], .success(.done))
            transport.submitError.withLock { $0 = nil }
        }
        for id in transport.ids { session.complete(id, .failure(lost)) }
        session.connectionChanged(.disconnected)
        #expect(laterOperations == [])
        session.connectionChanged(.connected(sessionID: 1, timeout: Session.testTimeout, server: nil))
        for _ in 0..<2 { _ = await session.perform(Self.write, deadline: .firm(after: .zero)) }
        #expect(laterOperations == ["sync", "get ACL", "set", "set"])
    }
}
