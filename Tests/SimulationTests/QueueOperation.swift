import ZooKeeper
import ZooKeeperTestKit

@testable import ZooKeeperLocks

typealias QueueResponse = QueueMachine.QueueResponse

/// A request that a simulated client sends to its server.
enum QueueOperation: Hashable, Sendable {
    case ofMachine(QueueMachine.QueueRequest)
    /// Reads the lock path and sets a watch on it. See `UncontendedFastPath`.
    case watchParent(attempt: Int)

    /// Returns `nil` if the action does not send a request.
    init?(_ action: QueueMachine.Action) {
        guard case .send(let question) = action else { return nil }
        self = .ofMachine(question)
    }

    var isWrite: Bool {
        switch self {
        case .ofMachine(.create), .ofMachine(.createParents), .ofMachine(.verify), .ofMachine(.flush),
            .ofMachine(.delete), .ofMachine(.touch), .ofMachine(.replace):
            true
        case .ofMachine, .watchParent: false
        }
    }

    /// The znode that this request watches, if an existing watch of the same session can serve the request instead.
    var sharableWatchNode: String? {
        if case .ofMachine(.watch(let name)) = self { name } else { nil }
    }

    var isListing: Bool {
        switch self {
        case .ofMachine(.list), .ofMachine(.listAndWatch): true
        default: false
        }
    }

    /// - Parameter acl: The ACL of contender znodes. The lock path always gets an open ACL.
    func request(on path: NodePath, _ policy: QueuePolicy, acl: [ACL] = [.open], record: [UInt8] = []) -> ServerRequest
    {
        switch self {
        case .watchParent: return .get(path, watch: true)
        // Write unconditionally instead of retrying with the znode's current version.
        case .ofMachine(.touch(let name)): return .set(path.appending(unchecked: name), data: [], version: nil)
        case .ofMachine(let question):
            let isParent = if case .createParents = question { true } else { false }
            let watch = question.event(.deleted) == nil ? nil : WatchID(key: 0)
            let writing = QueueMachine.NodeContents(
                record: record, parentData: policy.parentData, acl: isParent ? [.open] : acl)
            return ServerRequest(question.request(on: path, writing, watch: watch))
        }
    }

    /// Returns the event that reports the response to the state machine, or `nil` if the request did not come from a
    /// machine.
    ///
    /// - Parameter isFirst: For a create request, whether the new znode is known to be first in the queue. See
    ///   `UncontendedFastPath`.
    func event(_ answer: Result<QueueResponse, RequestFailure>, isFirst: Bool = false) -> QueueMachine.Event? {
        if case .ofMachine(let question) = self { question.event(answer, isFirst: isFirst) } else { nil }
    }

    /// Returns the event to post to the state machine when the watch set by this request fires.
    func event(_ kind: WatchEvent.Kind) -> QueueMachine.Event? {
        if case .ofMachine(let question) = self { question.event(kind) } else { nil }
    }
}

extension ServerRequest {
    /// Converts a request from a client without a chroot. The state machines never send credentials.
    init(_ request: Request) {
        self = ServerRequest(request, chroot: .root) ?? .sync
    }
}
