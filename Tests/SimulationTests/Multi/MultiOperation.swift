import ZooKeeper

@testable import ZooKeeperLocks
@testable import ZooKeeperTestKit

/// A request sent by an acquisition attempt.
struct MultiRequest {
    var actor: Int
    var entry: Int
    var question: MultiOperation
    var request: ServerRequest
    /// For a request that deletes znodes at the head of their queues, the sequence numbers that those znodes consumed.
    var releasedPositions: [Position] = []

    struct Position: Hashable, Sendable {
        var path: NodePath
        /// The first sequence number that the entry consumed, which is that of its placeholder.
        var number: Int32
        /// The last one, which is that of its contender.
        var last: Int32

        init?(_ name: String, in path: NodePath) {
            guard let last = SequenceNumber(ofName: name)?.rawValue else { return nil }
            self.path = path
            self.last = last
            number = last - Witness.precedingNumbers
        }
    }
}

/// The kinds of request that a client in ``MultiWorld`` sends to its server.
enum MultiOperation: Hashable, Sendable {
    /// A request for the queue at the given index. The index is `nil` for a single-lock machine.
    case operation(Int?, QueueOperation)
    case ofGroup(GroupRequest)
    /// A watch that belongs to the client rather than to a state machine. See `UncontendedFastPath`.
    case watchParent(NodePath, attempt: Int)
    /// The requests for the path of a key, whose responses the client ignores.
    case createPath(NodePath), deletePath(NodePath)
    case leftovers(World.Leftovers.Query)
    case shared(MultiWorld.SharedRequest, ServerRequest)

    var isListing: Bool {
        switch self {
        case .operation(_, let operation): operation.isListing
        case .ofGroup(.list): true
        default: false
        }
    }

    func request(_ paths: [NodePath], acl: [ACL] = [.open]) -> ServerRequest {
        switch self {
        case .operation(let queue, let operation): return operation.request(on: paths[queue ?? 0], .exclusive, acl: acl)
        case .ofGroup(let question):
            // Lock paths always get an open ACL.
            let isParent = if case .createParent = question { true } else { false }
            return ServerRequest(question.request(on: paths, acl: isParent ? [.open] : acl))
        case .watchParent(let path, _): return .get(path, watch: true)
        case .createPath(let path): return .create(path, data: ParentData.empty, mode: .container, acl: [.open])
        case .deletePath(let path): return .delete(path, version: nil)
        case .leftovers(let query): return ServerRequest(query.request)
        case .shared(_, let request): return request
        }
    }

    /// - Parameter isFirst: For a create request, whether the new znodes are known to be first in their queues.
    func post(_ result: Result<Reply, RequestFailure>, session: Int64, paths: [NodePath], isFirst: Bool = false)
        -> MultiEvent?
    {
        switch self {
        case .operation(let queue, let operation):
            var answer = result.map { QueueResponse(to: operation, $0, in: session) }
            if case .ofMachine(.createParents) = operation, result.isNodeExistsError { answer = .success(.done) }
            guard let event = operation.event(answer, isFirst: isFirst) else { return nil }
            return queue.map { .multi(.inQueue($0, event)) } ?? .queue(event)
        case .ofGroup(let question):
            var result = result
            if case .createParent = question, result.isNodeExistsError { result = .success(.done) }
            return .multi(question.event(result, in: session, paths: paths, isFirst: isFirst))
        case .watchParent, .createPath, .deletePath, .leftovers, .shared: return nil
        }
    }
}

/// The requests that `MultiLockDriver` sends for its machine's actions.
enum GroupRequest: Hashable, Sendable {
    case create(prefix: String, createsPaths: Bool)
    case list(step: Int, queue: Int)
    case createParent(step: Int, queue: Int)
    case readCzxid(MultiLockMachine.Node, step: Int)
    case flush(step: Int)
    case verify([MultiLockMachine.Node], step: Int)
    case removeAll([MultiLockMachine.Node], recording: [Int: Int32])

    func request(on paths: [NodePath], acl: [ACL]) -> Request {
        func single(_ request: QueueMachine.QueueRequest, _ queue: Int) -> Request {
            request.request(on: paths[queue], .init(parentData: ParentData.empty, acl: acl))
        }
        return switch self {
        case .create(let prefix, let createsPaths):
            JointEntry(into: paths, prefix: prefix, record: [], acl: acl, createsPaths: createsPaths).request
        case .list(let step, let queue): single(.list(step: step), queue)
        case .createParent(let step, let queue): single(.createParents(step: step), queue)
        case .readCzxid(let node, let step): single(.readNode(node.name, step: step), node.queue)
        case .flush(let step): single(.flush(step: step), 0)
        case .verify(let nodes, _):
            .commit(nodes.map { .check(paths[$0.queue].appending(unchecked: $0.name), version: nil) })
        case .removeAll(let nodes, let recording): MultiLockMachine.deletion(of: nodes, recording: recording, in: paths)
        }
    }

    static func entered(_ result: RequestResult, _ paths: [NodePath], createsPaths: Bool = false) -> Result<
        MultiLockMachine.Entered, RequestFailure
    > {
        JointEntry(into: paths, prefix: "", record: [], acl: [], createsPaths: createsPaths).outcomes(of: result).map {
            .init($0)
        }
    }

    func event(_ result: RequestResult, in session: Int64, paths: [NodePath], isFirst: Bool) -> MultiLockMachine.Event {
        let (done, response) = (result.map { _ in }, result.map { QueueResponse($0, in: session) })
        return switch self {
        case .create(_, let createsPaths):
            .created(Self.entered(result, paths, createsPaths: createsPaths), isFirst: isFirst || createsPaths)
        case .list(let step, let queue): .listed(step: step, queue: queue, response.flatMap(\.listing))
        case .createParent(let step, let queue): .parentCreated(step: step, queue: queue, done)
        case .readCzxid(_, let step): .czxidRead(step: step, response.flatMap(\.node))
        case .flush(let step): .flushed(step: step, done)
        case .verify(_, let step): .verified(step: step, done)
        case .removeAll: .removedAll(done)
        }
    }
}

extension Result<Reply, RequestFailure> {
    /// Whether a create request failed because the znode already exists.
    fileprivate var isNodeExistsError: Bool {
        if case .failure(let failure) = self { failure.code == .nodeExists } else { false }
    }
}
