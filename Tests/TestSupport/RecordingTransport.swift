import ZooKeeper
import _ZooKeeperMutex

/// A transport that records requests and lets the test supply the responses.
package final class RecordingTransport: Transport {
    package let requests = Locked<[(request: Request, id: RequestID)]>([])
    package let submitError = Locked<TransportError?>(nil)
    /// Called whenever a request is rejected, before the error is returned to the session.
    package let onRejection = Locked<@Sendable () -> Void>({})
    /// Called once, when the next request is submitted but before it is recorded.
    package let beforeNextRequest = Locked<(@Sendable () -> Void)?>(nil)

    package init() {}

    package func open(timeout: Duration, for session: Session) throws(ZooKeeperError) {}
    package func close() {}

    package func submit(_ request: Request, _ id: RequestID) -> TransportError? {
        if let refusal = submitError.withLock({ $0 }) {
            onRejection.withLock { $0 }()
            return refusal
        }
        beforeNextRequest.withLock { $0.take() }?()
        requests.withLock { $0.append((request, id)) }
        return nil
    }

    package var ids: [RequestID] { requests.withLock { $0.map(\.id) } }
    /// For each recorded request, whether it is a listing.
    package var areListings: [Bool] {
        requests.withLock { $0.map { if case .children = $0.request { true } else { false } } }
    }
    /// The watches carried by the recorded `get` requests.
    package var watches: [(path: NodePath, watch: WatchID, id: RequestID)] {
        requests.withLock { requests in
            requests.compactMap { request, id in
                if case .get(let path, let watch?) = request { (path, watch, id) } else { nil }
            }
        }
    }
}
