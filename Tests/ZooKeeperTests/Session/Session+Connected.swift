import Logging

@testable import ZooKeeper

extension Session {
    /// A session timeout so long that the session sends no renewal requests during a test.
    static let testTimeout = Duration.seconds(1800)

    static func connected(over transport: any Transport, isConnected: Bool = true) throws -> Session {
        let session = try Session(over: transport, timeout: testTimeout, logger: Logger(label: "test")) {
            _, _ in
        }
        if isConnected { session.connectionChanged(.connected(sessionID: 1, timeout: testTimeout, server: nil)) }
        return session
    }
}
