import ZooKeeper

extension MultiLockMachine {
    /// What a machine for several queues asks the servers; see ``QueueMachine/Question``.
    enum Question: Hashable, Sendable {
        /// A question of the machine of one queue.
        case inQueue(Int, QueueMachine.Question)
        case create(uuid: String)
        case list(step: Int, queue: Int)
        case makeParent(step: Int, queue: Int)
        case identify(Node, step: Int)
        case flush(step: Int)
        case prove([Node], step: Int)
        case removeAll([Node], recording: [Int])
        case remove(Node)
    }
}

extension MultiLockMachine.Question {
    /// Returns the request that asks the question.
    ///
    /// - Parameter paths: The paths of the queues, in order.
    func request(on paths: [NodePath], _ policy: QueuePolicy, _ writing: QueueMachine.Writing) -> Request {
        func path(_ node: MultiLockMachine.Node) -> NodePath { paths[node.queue].appending(unchecked: node.name) }
        switch self {
        case .inQueue(let queue, let question): return question.request(on: paths[queue], writing)
        case .create(let uuid):
            let operations = MultiLockMachine.entry(
                paths, uuid: uuid, policy: policy, record: writing.record, acl: writing.acl)
            // The answer to a single creation tells more than the answer to a transaction.
            if operations.count == 1, case .create(let path, let data, let mode, let acl) = operations[0] {
                return .create(path, data: data, mode: mode, acl: acl)
            }
            return .commit(operations)
        case .list(_, let queue): return .children(paths[queue], watch: nil)
        case .makeParent(_, let queue):
            return .create(paths[queue], data: ParentData.empty, mode: .container, acl: writing.acl)
        case .identify(let node, _): return .exists(path(node), watch: nil)
        case .flush: return .commit([.check(paths[0], version: nil)])
        case .prove(let nodes, _): return .commit(nodes.map { .check(path($0), version: nil) })
        case .removeAll(let nodes, let recording):
            var operations: [Transaction.Operation] = []
            for node in nodes {
                operations.append(.delete(path(node), version: nil))
                guard recording.contains(node.queue) else { continue }
                operations.append(.set(paths[node.queue], data: ParentData.recording(node.name), version: nil))
            }
            return .commit(operations)
        case .remove(let node): return .delete(path(node), version: nil)
        }
    }

    /// Returns the event that tells the machine the answer.
    ///
    /// - Parameters:
    ///   - session: The id of the session that asked.
    ///   - count: The number of queues.
    ///   - isFirst: Whether it is known that nobody is ahead of the nodes that were created.
    func event(
        _ result: RequestResult, in session: @autoclosure () -> Int64, count: Int, isFirst: Bool = false
    ) -> MultiLockMachine.Event {
        let done = result.map { _ in }
        switch self {
        case .inQueue(let queue, let question):
            return .inQueue(queue, question.event(result.map { .init($0, in: session()) }, isFirst: isFirst))
        case .create:
            let entered = result.flatMap { reply -> Result<MultiLockMachine.Entered, RequestFailure> in
                MultiLockMachine.Entered(reply, count: count).map { .success($0) } ?? .failure(.unexpectedReply)
            }
            return .created(entered, isFirst: isFirst)
        case .list(let step, let queue):
            let listing = result.flatMap { reply -> Result<QueueListing, RequestFailure> in
                guard case .children(let names, _) = reply else { return .failure(.unexpectedReply) }
                return .success(QueueListing(names))
            }
            return .listed(step: step, queue: queue, listing)
        case .makeParent(let step, let queue): return .parentMade(step: step, queue: queue, done)
        case .identify(_, let step):
            let node = result.flatMap { reply -> Result<(czxid: Int64, isOurs: Bool), RequestFailure> in
                guard case .stat(let stat) = reply else { return .failure(.unexpectedReply) }
                return .success((stat.czxid, stat.ephemeralOwner == session()))
            }
            return .identified(step: step, node)
        case .flush(let step): return .flushed(step: step, done)
        case .prove(_, let step): return .proved(step: step, done)
        case .removeAll: return .removedAll(done)
        case .remove(let node): return .removed(node, done)
        }
    }
}
