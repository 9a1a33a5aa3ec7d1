import ZooKeeper

@testable import ZooKeeperLocks
@testable import ZooKeeperTestKit

/// One attempt to acquire one or more locks, driven by a production state machine.
struct MultiAttempt {
    enum Machine {
        case queue(QueueMachine)
        case multi(MultiLockMachine)
    }

    var number: Int
    var contender: Int
    var client: Int
    var paths: [NodePath]
    var machine: Machine
    /// The number of times that the attempt has entered the queues, which it does once per session.
    var entry = 0
    var isHolding = false
    /// Whether the attempt has listed the queues.
    var hasListed = false
    var isLost = false
    var hasEnded = false
    var nodes: [NodePath] = []
    var czxid: Int64 = 0
    var session: Int64 = 0
    var key: KeyTable.KeyID?
    /// Whether the previous entry failed because another session had created the key's path.
    var hasFoundKeyPath = false
    var pauses: [(post: MultiEvent, pause: QueueMachine.Pause)] = []

    func isOwn(_ name: String) -> Bool { ContenderName.isName(name, of: "a\(number).\(entry)") }

    var title: String { "a\(number) for \(paths)" }
    var phase: String {
        switch machine {
        case .queue(let machine): "\(machine.phase)"
        case .multi(let machine): "\(machine.phase), head of \(machine.heads.sorted().map { paths[$0].string })"
        }
    }
}

enum MultiEvent {
    case queue(QueueMachine.Event)
    case multi(MultiLockMachine.Event)
    /// An event that both kinds of machine accept.
    case both(Common)

    enum Common {
        case enter(uuid: String, isConnected: Bool, isVacant: Bool)
        case connected, suspended, release
        case sessionEnded(ZooKeeperError.Code)
        case giveUp(QueueMachine.ExitReason)
        case leaseEnded(LossReason)

        var forQueue: QueueMachine.Event {
            switch self {
            case .enter(let uuid, let isConnected, let isVacant):
                .enter(uuid: uuid, isConnected: isConnected, expectsEmptyQueue: isVacant)
            case .connected: .connected
            case .suspended: .suspended
            case .release: .release
            case .sessionEnded(let code): .sessionEnded(code)
            case .giveUp(let departure): .giveUp(departure)
            case .leaseEnded(let reason): .leaseEnded(reason)
            }
        }

        var forGroup: MultiLockMachine.Event {
            switch self {
            case .enter(let uuid, let isConnected, let isVacant):
                .enter(uuid: uuid, isConnected: isConnected, expectsEmptyQueue: isVacant)
            case .connected: .connected
            case .suspended: .suspended
            case .release: .release
            case .sessionEnded(let code): .sessionEnded(code)
            case .giveUp(let departure): .giveUp(departure)
            case .leaseEnded(let reason): .leaseEnded(reason)
            }
        }
    }
}

extension MultiWorld {
    func usesKeys(_ number: Int) -> Bool { setting.hasKeys && number < contenders.count - setting.plainLocks }
    func policy(of number: Int) -> QueuePolicy { QueuePolicy(claim: .exclusive, pathIsTemporary: usesKeys(number)) }

    // MARK: Rounds

    mutating func begin(_ number: Int) {
        contenders[number].rounds -= 1
        (contenders[number].isLost, contenders[number].isLeaving) = (false, false)
        let paths = contenders[number].paths
        contenders[number].stages =
            setting.takesOneFirst && paths.count > 1 ? [[paths[0]], Array(paths.dropFirst())] : [paths]
        startStage(number)
    }

    private mutating func startStage(_ number: Int) {
        let contender = contenders[number]
        let stage = contender.actors.count
        let paths = contender.stages[stage]
        let isGroup = contender.paths.count > 1 && !(setting.takesOneFirst && stage == 0)
        let machine: MultiAttempt.Machine =
            isGroup
            ? .multi(
                MultiLockMachine(
                    count: paths.count, onlyIfAvailable: contender.onlyIfAvailable, policy: policy(of: number),
                    injectedBugs: setting.injectedBugs)
            )
            : .queue(QueueMachine(onlyIfAvailable: false, policy: policy(of: number)))
        let actor = MultiAttempt(
            number: actors.count, contender: number, client: contender.client, paths: paths, machine: machine)
        actors.append(actor)
        contenders[number].actors.append(actor.number)
        enter(actor.number)
    }

    private mutating func enter(_ actor: Int) {
        actors[actor].entry += 1
        actors[actor].pauses = []
        let uuid = World.uuid(actor, entry: actors[actor].entry)
        let isConnected = clients[actors[actor].client].isConnected
        let isVacant = takesFastPath(actor)
        actors[actor].hasListed = false
        post(
            actor, .both(.enter(uuid: uuid, isConnected: isConnected, isVacant: isVacant)), of: actors[actor].entry)
    }

    mutating func endBody(_ number: Int) {
        contenders[number].isInBody = false
        leave(number)
    }

    /// Releases the locks that are held and cancels the attempts that are still waiting.
    mutating func leave(_ number: Int) {
        contenders[number].isLeaving = true
        for actor in contenders[number].actors {
            post(actor, .both(actors[actor].isHolding ? .release : .giveUp(actor % 2 == 0 ? .cancelled : .timedOut)))
        }
    }

    // MARK: The driver

    mutating func post(_ actor: Int, _ post: MultiEvent?, of entry: Int? = nil) {
        guard let post else { return }
        inbox.append((actor, post, entry))
        guard !isBusy else { return }
        isBusy = true
        while !inbox.isEmpty {
            let (actor, post, entry) = inbox.removeFirst()
            if let entry, entry != actors[actor].entry { continue }
            handle(actor, post)
        }
        isBusy = false
    }

    private mutating func handle(_ actor: Int, _ post: MultiEvent) {
        let leaseIsValid = clients[actors[actor].client].leaseIsValid
        let title = actors[actor].title
        switch actors[actor].machine {
        case .queue(var machine):
            let event: QueueMachine.Event
            switch post {
            case .queue(let one): event = one
            case .both(let one): event = one.forQueue
            case .multi: return
            }
            let actions = machine.handle(event, leaseIsValid: leaseIsValid)
            note("\(title): \(event) -> \(actions)")
            actors[actor].machine = .queue(machine)
            for action in actions { perform(action, actor, in: nil) }
        case .multi(var machine):
            let event: MultiLockMachine.Event
            switch post {
            case .multi(let one): event = one
            case .both(let one): event = one.forGroup
            case .queue: return
            }
            let actions = machine.handle(event, leaseIsValid: leaseIsValid)
            note("\(title): \(event) -> \(actions)")
            actors[actor].machine = .multi(machine)
            for action in actions { perform(action, actor) }
        }
    }

    private mutating func send(_ actor: Int, _ question: MultiOperation, first: [Int] = []) {
        if question.isListing { actors[actor].hasListed = true }
        let leaves = recordDeleteSent(actor, question, first: first)
        let one = actors[actor]
        let request = question.request(one.paths, acl: setting.isPrivate ? [.creator] : [.open])
        submit(
            MultiRequest(
                actor: actor, entry: one.entry, question: question, request: request, releasedPositions: leaves),
            one.client)
    }

    private mutating func perform(_ action: QueueMachine.Action, _ actor: Int, in queue: Int?) {
        if case .queue(let machine) = actors[actor].machine {
            if setting.groupWindow != nil, submitWrite(action, of: machine, actor) { return }
            if case .send(.create) = action, machine.policy.pathIsTemporary {
                createPaths(ifAhead: QueueAccess.entry(of: machine), actor)
            }
        }
        if let operation = QueueOperation(action) {
            return join(actor, operation, in: queue) ? () : send(actor, .operation(queue, operation))
        }
        switch action {
        case .grant(let own):
            granted(actor, [actors[actor].paths[0].appending(unchecked: own.name)], own.czxid)
        case .lose: lost(actor)
        case .pause(let pause, let step):
            actors[actor].pauses.append(
                (queue.map { .multi(.inQueue($0, .paused(step: step))) } ?? .queue(.paused(step: step)), pause))
        case .reportExit(let departure, _): departed(actor, departure)
        case .awaitSession: enter(actor)
        case .reportOrphan(let name, let failure): report(.failure, "a\(actor) leaves \(name) behind: \(failure.code)")
        case .abandonCreate(let prefix): abandonCreate(prefix, in: actors[actor].paths, actor)
        case .discard(let name): discard(name, in: queue ?? 0, actor)
        case .end: ended(actor)
        default: break
        }
    }

    private mutating func perform(_ action: MultiLockMachine.Action, _ actor: Int) {
        let paths = actors[actor].paths
        switch action {
        case .create(let prefix):
            guard case .multi(let machine) = actors[actor].machine else { return }
            let access = QueueAccess.entry(
                ofSeveralQueuesWith: machine.policy, arePathsPinned: false,
                expectsEmptyQueues: machine.expectsEmptyQueue)
            createPaths(ifAhead: access, actor)
            send(actor, .ofGroup(.create(prefix: prefix, createsPaths: access.createsPath)))
        case .list(let step): for queue in paths.indices { send(actor, .ofGroup(.list(step: step, queue: queue))) }
        case .readLayout: break
        case .createParents(let step):
            for queue in paths.indices { send(actor, .ofGroup(.createParent(step: step, queue: queue))) }
        case .readCzxid(let node, let step): send(actor, .ofGroup(.readCzxid(node, step: step)))
        case .flush(let step): send(actor, .ofGroup(.flush(step: step)))
        case .verify(let nodes, let step): send(actor, .ofGroup(.verify(nodes, step: step)))
        case .removeAll(let nodes, let recording, let first):
            send(actor, .ofGroup(.removeAll(nodes, recording: recording)), first: first)
        case .discard(let node): discard(node.name, in: node.queue, actor)
        case .inQueue(let queue, let action): perform(action, actor, in: queue)
        case .pause(let pause, let step): actors[actor].pauses.append((.multi(.paused(step: step)), pause))
        case .grant(let nodes, let czxid):
            granted(actor, nodes.map { paths[$0.queue].appending(unchecked: $0.name) }, czxid)
        case .lose: lost(actor)
        case .reportExit(let departure, _, _): departed(actor, departure)
        case .awaitSession: enter(actor)
        case .reportOrphan(let node, let failure): report(.failure, "a\(actor) leaves \(node) behind: \(failure.code)")
        case .abandonCreate(let prefix, let queues): abandonCreate(prefix, in: queues.map { paths[$0] }, actor)
        case .end: ended(actor)
        case .notifyRevocation: break
        }
    }

    mutating func createPaths(ifAhead entry: QueueAccess.Entry, _ actor: Int) {
        guard entry == .direct(createsPathAhead: true) else { return }
        for path in actors[actor].paths { send(actor, .createPath(path)) }
    }

    private mutating func granted(_ actor: Int, _ nodes: [NodePath], _ czxid: Int64) {
        let number = actors[actor].contender
        (actors[actor].isHolding, actors[actor].nodes, actors[actor].czxid) = (true, nodes, czxid)
        actors[actor].session = clients[actors[actor].client].session
        checkGrant(actor)
        if !actors[actor].hasListed {
            grantsWithoutList += 1
            if actors[actor].paths.count > 1 { groupGrantsWithoutList += 1 }
        }
        let contender = contenders[number]
        guard !contender.isLeaving else { return post(actor, .both(.release)) }
        guard contender.actors.allSatisfy({ actors[$0].isHolding }) else { return }
        guard contender.actors.count == contender.stages.count else { return startStage(number) }
        contenders[number].isInBody = true
        bodies += 1
        if contender.paths.count > 1 { groupBodies += 1 }
        checkMutualExclusion(of: number)
    }

    private mutating func lost(_ actor: Int) {
        actors[actor].isLost = true
        contenders[actors[actor].contender].isLost = true
        // A running body is cancelled and ends in a later step. If the body has not started, leave immediately.
        let number = actors[actor].contender
        if !contenders[number].isInBody, !contenders[number].isLeaving { leave(number) }
    }

    private mutating func departed(_ actor: Int, _ departure: QueueMachine.ExitReason) {
        if case .failed(let failure, let operation) = departure {
            report(.failure, "a\(actor) fails: \(failure.code) (\(operation))")
        }
        let number = actors[actor].contender
        if !contenders[number].isInBody, !contenders[number].isLeaving { leave(number) }
    }

    private mutating func ended(_ actor: Int) {
        actors[actor].hasEnded = true
        actors[actor].pauses = []
        for path in actors[actor].paths where usesKeys(actors[actor].contender) && actors[actor].key == nil {
            send(actor, .deletePath(path))
        }
        leaveKey(actor)
        let client = clients[actors[actor].client]
        // The UUIDs of one entry differ only in their last digits.
        let identifier = World.uuid(actor, entry: actors[actor].entry).dropLast(12)
        let left = (contenderNodes + witnessNodes).filter { node in
            (node.name.hasPrefix("_c_\(identifier)") || node.name.hasPrefix("_w_\(identifier)"))
                && !abandonedPrefixes.contains(where: { node.name.hasPrefix($0) })
                && tree.nodes[node]?.stat.ephemeralOwner == client.session && !client.isExpired
        }
        if !left.isEmpty { report(.leftover, "a\(actor) has ended, and \(left) still exist") }
        let number = actors[actor].contender
        guard contenders[number].actors.allSatisfy({ actors[$0].hasEnded }) else { return }
        if contenders[number].isInBody, !contenders[number].isLost {
            report(.failure, "c\(number) ends during its body")
        }
        contenders[number].isInBody = false
        contenders[number].actors = []
    }

    // MARK: Invariants

    private func hasExternallyDeletedNode(_ actor: Int) -> Bool {
        actors[actor].nodes.contains { deletedExternally.contains($0) }
    }

    private mutating func checkGrant(_ actor: Int) {
        let one = actors[actor]
        guard clients[one.client].leaseIsValid else {
            return report(.exclusion, "a\(actor) is granted without a lease")
        }
        // The contender cannot know yet that its znode was deleted, and will be notified shortly.
        guard !hasExternallyDeletedNode(actor) else { return }
        for (path, node) in zip(one.paths, one.nodes) {
            if tree.nodes[node]?.stat.czxid != one.czxid {
                report(
                    .allOrNothing,
                    "\(one.title) is granted token \(one.czxid), but \(node) does not exist with that czxid")
            }
            if let last = tokens[path], last >= one.czxid {
                report(.token, "\(one.title) is granted token \(one.czxid) after \(last) on \(path)")
            }
            tokens[path] = max(tokens[path] ?? 0, one.czxid)
        }
    }

    /// Returns whether the contender is running its body in a session whose lease is valid. That includes a body that
    /// was cancelled because the lock seemed lost, and has not stopped yet.
    private func holdsValidLease(_ number: Int) -> Bool {
        let contender = contenders[number]
        let client = clients[contender.client]
        return contender.isInBody && client.leaseIsValid
            && contender.actors.allSatisfy { actors[$0].session == client.session && !hasExternallyDeletedNode($0) }
    }

    private mutating func checkMutualExclusion(of number: Int) {
        guard holdsValidLease(number) else { return }
        let own = Set(contenders[number].paths)
        for other in contenders.indices where other != number && holdsValidLease(other) {
            let common = own.intersection(contenders[other].paths)
            if !common.isEmpty {
                report(.exclusion, "c\(number) and c\(other) are both in their bodies with \(common)")
            }
        }
    }
}
