import Logging
import TestSupport
import Testing
import _ZooKeeperMutex

@testable import ZooKeeper

@Suite(.lightweight) struct SessionCredentialTests {
    /// The servers may start long after their clients.
    @Test func credentialsDoNotTimeOutBeforeFirstConnection() async throws {
        let (transport, timeout) = (RecordingTransport(), Duration.milliseconds(50))
        let session = try Session(
            over: transport, timeout: timeout, credentials: [.digest(user: "shop", password: "secret")],
            logger: Logger(label: "test")
        ) { _, _ in }
        let isOverdue = Promise<Void>()
        session.submit(.exists(.root, watch: nil), deadline: .firm(after: timeout * 2)) { _ in isOverdue.resolve(()) }
        await isOverdue.value()
        session.connectionChanged(.connected(sessionID: 1, timeout: timeout, server: nil))
        let first = transport.requests.withLock { $0.first?.request }
        guard case .authenticate? = first else {
            Issue.record("\(first as Any)")
            return
        }
        session.end(.closed)
    }

    @Test func credentialsAreSentFirstIfFirstConnectionDropsImmediately() throws {
        let transport = RecordingTransport()
        let session = try Session(
            over: transport, timeout: Session.testTimeout,
            credentials: ["shop", "bank"].map { .digest(user: $0, password: "secret") }, logger: Logger(label: "test")
        ) { _, _ in }
        let deadline = RequestDeadline.firm(after: Session.testTimeout)
        session.submit(.sync(.root), deadline: deadline) { _ in }
        let early = session.core.withLock { $0.parked.map(\.id) }
        transport.submitError.withLock { $0 = TransportError(code: .connectionLost, mayBeExecuted: false) }
        transport.onRejection.withLock { $0 = { session.submit(.getACL(.root), deadline: deadline) { _ in } } }
        session.connectionChanged(.connected(sessionID: 1, timeout: Session.testTimeout, server: nil))
        session.connectionChanged(.disconnected)
        transport.submitError.withLock { $0 = nil }
        transport.onRejection.withLock { $0 = {} }
        session.connectionChanged(.connected(sessionID: 1, timeout: Session.testTimeout, server: nil))
        #expect(Array(transport.ids.dropLast()) == early)
        session.end(.closed)
    }
}
