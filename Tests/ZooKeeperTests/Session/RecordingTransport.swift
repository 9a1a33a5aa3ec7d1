import Locking
import Logging

@testable import ZooKeeper

/// A transport that records requests and lets the test supply the responses.
final class RecordingTransport: Transport {
    let requests = Locked<[(request: Request, id: RequestID)]>([])
    let submitError = Locked<TransportError?>(nil)
    /// Called whenever a request is rejected, before the error is returned to the session.
    let onRejection = Locked<@Sendable () -> Void>({})
    /// Called once, when the next request is submitted but before it is recorded.
    let beforeNextRequest = Locked<(@Sendable () -> Void)?>(nil)

    func open(timeout: Duration, for session: Session) throws(ZooKeeperError) {}
    func close() {}

    func submit(_ request: Request, _ id: RequestID) -> TransportError? {
        if let refusal = submitError.withLock({ $0 }) {
            onRejection.withLock { $0 }()
            return refusal
        }
        beforeNextRequest.withLock { $0.take() }?()
        requests.withLock { $0.append((request, id)) }
        return nil
    }

    var ids: [RequestID] { requests.withLock { $0.map(\.id) } }
    /// For each recorded request, whether it is a listing.
    var areListings: [Bool] {
        requests.withLock { $0.map { if case .children = $0.request { true } else { false } } }
    }
    /// The watches carried by the recorded `get` requests.
    var watches: [(path: NodePath, watch: WatchID, id: RequestID)] {
        requests.withLock { requests in
            requests.compactMap { request, id in
                if case .get(let path, let watch?) = request { (path, watch, id) } else { nil }
            }
        }
    }
}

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
