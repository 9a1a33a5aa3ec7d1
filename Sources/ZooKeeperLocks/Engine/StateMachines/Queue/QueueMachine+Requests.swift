import ZooKeeper

extension QueueMachine {
    /// What a machine asks the servers: the request that asks the question, and the event that brings the answer back.
    ///
    /// The drivers of all recipes use this table, and so does the simulation, so what is simulated is what is sent.
    enum Question: Hashable, Sendable {
        case create(prefix: String)
        case list(step: Int)
        case listAndWatch(step: Int)
        case makeParents(step: Int)
        case watch(String)
        case look(step: Int)
        case poke(String)
        case replace(String, with: String)
        case prove(String, step: Int)
        case flush(step: Int)
        case readNode(String, step: Int)
        case delete(String, recording: Bool)

        /// Creates the question that belongs to an action; `nil` if the action asks the servers nothing.
        init?(_ action: Action) {
            switch action {
            case .create(let prefix): self = .create(prefix: prefix)
            case .list(let step): self = .list(step: step)
            case .listAndWatch(let step): self = .listAndWatch(step: step)
            case .makeParents(let step): self = .makeParents(step: step)
            case .watch(let name): self = .watch(name)
            case .look(let step): self = .look(step: step)
            case .poke(let name): self = .poke(name)
            case .replace(let name, let reader): self = .replace(name, with: reader)
            case .prove(let own, let step): self = .prove(own.name, step: step)
            case .flush(let step): self = .flush(step: step)
            case .readNode(let name, let step): self = .readNode(name, step: step)
            case .delete(let name, let recording): self = .delete(name, recording: recording)
            case .pause, .tellPosition, .grant, .lose, .tellRevocation, .yield, .tellDowngrade, .depart, .awaitSession,
                .leaveBehind, .cannotPoke, .displaced, .end:
                return nil
            }
        }
    }

    /// The part of a server's answer that matters to a machine.
    enum Answer: Hashable, Sendable {
        case done
        case created(Own)
        case names([String])
        case data(ParentData)
        case node(czxid: Int64, isOurs: Bool)

        /// - Parameter session: The id of the session that asked.
        init(_ reply: Reply, in session: @autoclosure () -> Int64) {
            switch reply {
            case .created(let path, let stat): self = .created(Own(name: String(path.name), czxid: stat.czxid))
            case .children(let names, _): self = .names(names)
            case .stat(let stat): self = .node(czxid: stat.czxid, isOurs: stat.ephemeralOwner == session())
            case .data(let data, _): self = .data(ParentData(data))
            case .done, .acl, .committed: self = .done
            }
        }
    }

    /// What a contender writes into its znodes, and who may access them.
    struct Writing {
        var record: [UInt8] = []
        var parentData: [UInt8] = []
        var acl: [ACL]
        /// The version that a znode must have to be replaced; `nil` for any. Nobody has written to one of version 0.
        var version: Int32? = 0
    }
}

extension QueueMachine.Question {
    /// Returns the request that asks the question.
    ///
    /// - Parameter watch: The watch that the request sets, for ``watch(_:)`` and ``listAndWatch(step:)``.
    func request(on path: NodePath, _ writing: QueueMachine.Writing, watch: WatchID? = nil) -> Request {
        func node(_ name: String) -> NodePath { path.appending(unchecked: name) }
        return switch self {
        case .create(let prefix):
            .create(node(prefix), data: writing.record, mode: .ephemeralSequential, acl: writing.acl)
        case .list, .listAndWatch: .children(path, watch: watch)
        case .makeParents: .create(path, data: writing.parentData, mode: .container, acl: writing.acl)
        case .watch(let name): .get(node(name), watch: watch)
        case .look: .get(path, watch: nil)
        case .poke(let name): .set(node(name), data: writing.record, version: 0)
        case .replace(let name, let reader):
            .commit([
                .create(node(reader), data: writing.record, mode: .ephemeral, acl: writing.acl),
                .delete(node(name), version: writing.version),
            ])
        case .prove(let name, _): .commit([.check(node(name), version: nil)])
        case .flush: .commit([.check(path, version: nil)])
        case .readNode(let name, _): .exists(node(name), watch: nil)
        case .delete(let name, recording: false): .delete(node(name), version: nil)
        case .delete(let name, recording: true):
            .commit([.delete(node(name), version: nil), .set(path, data: ParentData.recording(name), version: nil)])
        }
    }

    /// Returns the event that tells the machine the answer.
    ///
    /// - Parameter isFirst: Whether it is known that nobody is ahead of the node that was created.
    func event(_ answer: Result<QueueMachine.Answer, RequestFailure>, isFirst: Bool = false) -> QueueMachine.Event {
        switch self {
        case .create: .created(answer.flatMap(\.own), isFirst: isFirst)
        case .list(let step), .listAndWatch(let step): .listed(step: step, answer.flatMap(\.listing))
        case .makeParents(let step): .parentsMade(step: step, answer.map { _ in })
        case .watch(let name): .watched(name, answer.map { _ in })
        case .look(let step): .looked(step: step, answer.flatMap(\.parentData))
        case .poke(let name): .poked(name, answer.map { _ in })
        case .replace(_, let reader): .replaced(reader, answer.map { _ in })
        case .prove(_, let step): .proved(step: step, answer.map { _ in })
        case .flush(let step): .flushed(step: step, answer.map { _ in })
        case .readNode(_, let step): .nodeRead(step: step, answer.flatMap(\.node))
        case .delete(let name, _): .deleted(name: name, answer.map { _ in })
        }
    }

    /// Returns the event that tells the machine what a watch of this question has reported; `nil` if the question sets
    /// none.
    func event(_ kind: WatchEvent.Kind) -> QueueMachine.Event? {
        switch self {
        case .watch(let name): .changed(name, kind)
        case .listAndWatch: .changed(QueueMachine.allChildren, kind)
        default: nil
        }
    }
}

extension QueueMachine.Answer {
    fileprivate var own: Result<QueueMachine.Own, RequestFailure> {
        if case .created(let own) = self { .success(own) } else { .failure(.unexpectedReply) }
    }

    fileprivate var listing: Result<QueueListing, RequestFailure> {
        if case .names(let names) = self { .success(QueueListing(names)) } else { .failure(.unexpectedReply) }
    }

    fileprivate var parentData: Result<ParentData, RequestFailure> {
        if case .data(let data) = self { .success(data) } else { .failure(.unexpectedReply) }
    }

    fileprivate var node: Result<(czxid: Int64, isOurs: Bool), RequestFailure> {
        if case .node(let czxid, let isOurs) = self { .success((czxid, isOurs)) } else { .failure(.unexpectedReply) }
    }
}
