@testable import ZooKeeper
@testable import ZooKeeperLocks
@testable import ZooKeeperTestKit

/// Models `GroupCommitDriver` and `KeyPaths` for the contenders of single locks. `QueueAccess` makes their choices.
extension MultiWorld {
    typealias Member = GroupCommit<Writer>.Member

    /// The attempt that has submitted a write.
    struct Writer: Sendable {
        var actor: Int
        var entry: Int
        var access = QueueAccess.Entry.grouped(createsPath: false)
        var releasedPositions: [MultiRequest.Position] = []
    }

    /// A request that belongs to the session instead of one attempt.
    enum SharedRequest: Hashable, Sendable {
        /// The index of the members in `sentWrites`.
        case writes(Int)
        /// The read of a key's path that follows this attempt's entry.
        case version(actor: Int)
        case inspection(KeyTable.UnusedPath)
        case cleanup([KeyTable.UnusedPath])
    }

    private mutating func submit(_ request: Request, as purpose: SharedRequest, _ client: Int) {
        let request = ServerRequest(request)
        submit(MultiRequest(actor: 0, entry: 0, question: .shared(purpose, request), request: request), client)
    }

    // MARK: Writes

    /// Returns `false` if the action is no write that the session's group commit handles.
    mutating func submitWrite(_ action: QueueMachine.Action, of machine: QueueMachine, _ actor: Int) -> Bool {
        let (client, path) = (actors[actor].client, actors[actor].paths[0])
        var writer = Writer(actor: actor, entry: actors[actor].entry)
        let kind: QueueWrite.Kind
        switch action {
        case .send(.create(let prefix)):
            let hasFoundPath = exchange(&actors[actor].hasFoundKeyPath, with: false)
            writer.access = QueueAccess.entry(of: machine, expectsKeyPath: joinKey(actor) || hasFoundPath)
            kind = .enter(prefix: prefix, record: [], acl: [.open], createsPath: writer.access.createsPath)
        case .send(.delete(let name, _)) where QueueAccess.exit(of: machine, deleting: name).isGrouped:
            writer.releasedPositions = recordDeleteSent(actor, .operation(nil, .ofMachine(.delete(name))), first: [])
            let pathVersion = actors[actor].key.flatMap { clients[client].keys.beginDeletion($0) }
            kind = .leave(node: path.appending(unchecked: name), pathVersion: pathVersion)
        default: return false
        }
        let member = Member(write: QueueWrite(path: path, kind: kind), context: writer)
        if case .direct = writer.access {
            send(clients[client].writes.flush(path), client)
            createPaths(ifAhead: writer.access, actor)
            send([member], client)
            if let key = actors[actor].key, clients[client].keys.needsVersion(key) {
                submit(.get(path, watch: nil), as: .version(actor: actor), client)
            }
            return true
        }
        switch clients[client].writes.add(member) {
        case .sendAlone: send([member], client)
        case .send(let group): send(group, client)
        case .wait: break
        }
        return true
    }

    private mutating func send(_ group: [Member]?, _ client: Int) {
        guard let group else { return }
        sentWrites.append(group)
        let request = group.count == 1 ? group[0].write.request : QueueWrite.transaction(group.map(\.write))
        submit(request, as: .writes(sentWrites.count - 1), client)
    }

    private mutating func complete(_ group: [Member], _ result: RequestResult, _ client: Int) {
        guard group.count > 1 else {
            if case .grouped = group[0].context.access { send(clients[client].writes.completeRequest(), client) }
            return complete(group[0], group[0].write.outcome(of: result))
        }
        let (resolution, next) = clients[client].writes.completeTransaction(group.map(\.write), result)
        switch resolution {
        case .resendSeparately:
            transactions.failed += 1
            for member in group { send([member], client) }
            send(next, client)
        case .succeeded(let outcomes):
            transactions.succeeded += 1
            send(next, client)
            for (member, outcome) in zip(group, outcomes) { complete(member, .success(outcome)) }
        case .failed(let failure):
            transactions.lost += 1
            send(next, client)
            for member in group { complete(member, .failure(failure)) }
        }
    }

    private mutating func complete(_ member: Member, _ result: Result<QueueWrite.Outcome, RequestFailure>) {
        let (writer, path) = (member.context, member.write.path)
        let client = actors[writer.actor].client
        if case .leave(let node, let pathVersion) = member.write.kind {
            if case .success = result, pathVersion != nil { pathsDeletedByReleases += 1 }
            if case .failure(let failure) = result, pathVersion != nil, let key = actors[writer.actor].key {
                let mustKeepPath = member.write.hasFailedAtPath(failure)
                clients[client].keys.cancelDeletion(key, after: failure, wasCause: mustKeepPath)
                // The driver sends the plain deletion directly, outside any group.
                var direct = writer
                direct.access = .direct(createsPathAhead: false)
                let plain = Member(write: QueueWrite(path: path, kind: .leave(node: node)), context: direct)
                if mustKeepPath { return send([plain], client) }
            }
            if case .success = result { for place in writer.releasedPositions { recordDelete(client, place) } }
            return post(writer.actor, .queue(.deleted(name: node.nameString, result.map { _ in })), of: writer.entry)
        }
        var isFirst = false
        let finding = QueueAccess.finding(in: result, of: writer.access, policy(of: actors[writer.actor].contender))
        switch finding {
        case .createdPath:
            isFirst = true
            if let key = actors[writer.actor].key { clients[client].keys.recordPathCreated(key) }
        case .contendedKey:
            actors[writer.actor].hasFoundKeyPath = writer.access.createsPath
            clients[client].keys.recordContention(path)
        case .sequenceNumbers(let numbers) where setting.fastPath != nil:
            isFirst = change(client, path) {
                $0.recordCreate(sequence: numbers.lowerBound, through: numbers.upperBound)
            }
        case .sequenceNumbers, .nothing: break
        }
        post(writer.actor, .queue(.created(finding.result(from: result), isFirst: isFirst)), of: writer.entry)
    }

    // MARK: Keys

    /// Returns whether this is the attempt's first entry in its session, and the key's path is expected to exist.
    private mutating func joinKey(_ actor: Int) -> Bool {
        guard usesKeys(actors[actor].contender), actors[actor].key == nil else { return false }
        let (id, expectsPath) = clients[actors[actor].client].keys.join(actors[actor].paths[0])
        actors[actor].key = id
        return expectsPath
    }

    mutating func leaveKey(_ actor: Int) {
        guard let key = actors[actor].key.take(), case .queue(let machine) = actors[actor].machine else { return }
        let client = actors[actor].client
        switch clients[client].keys.leave(key, hasWaited: machine.hasWaited) {
        case .nothing: break
        case .scheduleCleanup: clients[client].isCleanupScheduled = true
        case .cleanUp: cleanUpKeys(client)
        }
    }

    mutating func cleanUpKeys(_ client: Int) {
        clients[client].isCleanupScheduled = false
        let cleanup = clients[client].keys.takeCleanup()
        cleanUp(deleting: [cleanup.deletions], inspecting: cleanup.inspections, client)
    }

    private mutating func cleanUp(
        deleting groups: [[KeyTable.UnusedPath]], inspecting: [KeyTable.UnusedPath], _ client: Int
    ) {
        for paths in groups where !paths.isEmpty { submit(KeyTable.deletion(of: paths), as: .cleanup(paths), client) }
        for unused in inspecting { submit(.get(unused.path, watch: nil), as: .inspection(unused), client) }
    }

    mutating func complete(_ purpose: SharedRequest, _ result: RequestResult, _ client: Int) {
        switch (purpose, result) {
        case (.writes(let index), _): complete(sentWrites[index], result, client)
        case (.version(let actor), _):
            if let key = actors[actor].key { clients[client].keys.recordPathRead(key, result) }
        case (.inspection(let unused), _):
            guard let deletion = KeyTable.deletion(of: unused.path, after: result) else {
                return clients[client].keys.completeCleanup(unused)
            }
            submit(deletion, as: .cleanup([unused]), client)
        case (.cleanup(let paths), .success): for path in paths { clients[client].keys.completeCleanup(path) }
        case (.cleanup(let paths), .failure(let failure)):
            let retry = KeyTable.retry(ofDeleting: paths, after: failure)
            cleanUp(deleting: retry.deletions, inspecting: retry.inspections, client)
            for path in retry.abandoned {
                clients[client].keys.completeCleanup(path, foundContender: failure.code == .notEmpty)
            }
        }
    }

    /// Only a lost connection or session may leave a key's path to a sweep.
    mutating func checkKeysAtEnd() {
        guard setting.hasKeys, setting.groupWindow != nil else { return }
        let hasKeptConnections = lastConnection == setting.clients
        let plainPaths = contenders.suffix(setting.plainLocks).flatMap(\.paths)
        for path in Set(actors.flatMap(\.paths)).subtracting(plainPaths) {
            if clients.contains(where: { $0.keys.isInUse(path) }) {
                report(.leftover, "\(path) is still in a key table")
            }
            if hasKeptConnections, tree.nodes[path] != nil { report(.leftover, "\(path) was not deleted") }
        }
    }
}
