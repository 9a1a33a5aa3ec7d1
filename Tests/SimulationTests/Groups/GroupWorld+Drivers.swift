import ZooKeeper

@testable import ZooKeeperLocks

/// The counterparts of `QueueDriver`, `GroupCommitDriver` and `KeyPaths`. `QueueAccess` makes their choices.
extension GroupWorld {
    mutating func post(_ event: QueueMachine.Event, to id: Int) {
        guard !clients[contenders[id].client].hasCrashed else { return }
        for action in contenders[id].machine.handle(event) { perform(action, for: id) }
    }

    private mutating func perform(_ action: QueueMachine.Action, for id: Int) {
        let (client, path, machine) = (contenders[id].client, contenders[id].path, contenders[id].machine)
        let isKey = machine.policy.pathIsTemporary
        switch action {
        case .create(let prefix):
            if isKey, !contenders[id].hasJoined { clients[client].keys.join(path) }
            (contenders[id].hasJoined, contenders[id].usedExtraSequenceNumber) = (isKey, false)
            let access = QueueAccess.entry(of: machine)
            let kind = QueueWrite.Kind.enter(prefix: prefix, record: [], acl: [.open], createsPath: access.createsPath)
            guard case .direct(let createsPathAhead) = access else { return submit(kind, for: id) }
            send(clients[client].writes.flush(path), in: client)
            if createsPathAhead {
                let request = Request.create(path, data: ParentData.empty, mode: .container, acl: [.open])
                clients[client].requests.append((request, .ignored))
            }
            let member = Member(write: QueueWrite(path: path, kind: kind), context: id)
            return clients[client].requests.append((member.write.request, .direct(member)))
        case .delete(let name, _):
            let exit = QueueAccess.exit(
                of: machine, deleting: name, usedExtraSequenceNumber: contenders[id].usedExtraSequenceNumber,
                hasLocalSuccessor: contenders[id].hasLocalSuccessor, isAwaited: id % 8 != 0)
            contenders[id].emptiesThrough = exit.emptiesThrough.map { (name, $0) }
            if exit.isGrouped { return submit(.leave(name: name), for: id) }
        case .yield(let own):
            for other in contenders.indices
            where contenders[other].client == client && contenders[other].machine.awaited == own.name {
                contenders[id].hasLocalSuccessor = true
                post(.predecessorYielded(own.name), to: other)
            }
        case .grant(let own):
            grants += 1
            contenders[id].own = own
            if let other = holders.updateValue(id, forKey: path) {
                violations.append("contenders \(other) and \(id) both hold \(path)")
            }
            if let last = lastTokens.updateValue(own.czxid, forKey: path), own.czxid <= last {
                violations.append("the token of \(path) went from \(last) to \(own.czxid)")
            }
        case .reportExit(.failed(let failure, _), _): violations.append("contender \(id) failed with \(failure.code)")
        case .lose(let reason): violations.append("contender \(id) lost its lock: \(reason)")
        case .pause(_, let step): timers.append((id, step))
        case .end where contenders[id].hasJoined:
            contenders[id].hasJoined = false
            switch clients[client].keys.leave(path, hasWaited: machine.hasWaited) {
            case .delete:
                clients[client].requests.append((QueueWrite(path: path, kind: .deletePath).request, .cleanup(path)))
            case .inspect: clients[client].requests.append((.get(path, watch: nil), .inspection(path)))
            case nil: break
            }
        default: break
        }
        guard let request = QueueMachine.QueueRequest(action) else { return }
        let contents = QueueMachine.NodeContents(parentData: ParentData.empty, acl: [.open])
        clients[client].requests.append((request.request(on: path, contents), .contender(id, request)))
    }

    private mutating func submit(_ kind: QueueWrite.Kind, for id: Int) {
        let client = contenders[id].client
        let member = Member(write: QueueWrite(path: contenders[id].path, kind: kind), context: id)
        switch clients[client].writes.add(member) {
        case .sendAlone: send([member], in: client)
        case .send(let group): send(group, in: client)
        case .wait: break
        }
    }

    private mutating func send(_ group: [Member]?, in client: Int) {
        guard let group else { return }
        guard group.count > 1 else {
            return clients[client].requests.append((group[0].write.request, .ungrouped(group[0])))
        }
        sharedTransactions += 1
        clients[client].requests.append((QueueWrite.transaction(group.map(\.write)), .group(group)))
    }

    mutating func deliver(_ message: Message, to client: Int) {
        switch message {
        case .event(let id, let event): post(event, to: id)
        case .response(.contender(let id, .createParents(let step)), .failure(let failure))
        where failure.code == .nodeExists:
            post(.parentsCreated(step: step, .success(())), to: id)
        case .response(.contender(let id, .delete(let name, _)), let result):
            deleted(name, of: id, result.map { _ in })
        case .response(.direct(let member), let result): complete(member, member.write.outcome(of: result))
        case .response(.contender(let id, let request), let result):
            post(request.event(result.map { .init($0, in: Int64(client + 1)) }), to: id)
        case .response(.ungrouped(let member), let result):
            send(clients[client].writes.completeRequest(), in: client)
            complete(member, member.write.outcome(of: result))
        case .response(.group(let group), let result):
            let (resolution, next) = clients[client].writes.completeTransaction(group.map(\.write), result)
            if case .resendSeparately = resolution {
                failedTransactions += 1
                for member in group { send([member], in: client) }
            }
            send(next, in: client)
            switch resolution {
            case .succeeded(let outcomes):
                for (member, outcome) in zip(group, outcomes) { complete(member, .success(outcome)) }
            case .failed(let failure): for member in group { complete(member, .failure(failure)) }
            case .resendSeparately: break
            }
        case .response(.inspection(let path), let result):
            guard let deletion = KeyTable.deletion(of: path, after: result) else {
                return clients[client].keys.completeCleanup(path)
            }
            clients[client].requests.append((deletion, .cleanup(path)))
        case .response(.cleanup(let path), .failure(let failure)) where failure.code == .badVersion:
            clients[client].requests.append((.get(path, watch: nil), .inspection(path)))
        case .response(.cleanup(let path), _): clients[client].keys.completeCleanup(path)
        case .response(.ignored, _): break
        }
    }

    private mutating func complete(_ member: Member, _ result: Result<QueueWrite.Outcome, RequestFailure>) {
        let (id, path, client) = (member.context, member.write.path, contenders[member.context].client)
        switch member.write.kind {
        case .enter(let prefix, _, _, let createsPath):
            var isFirst = false
            switch QueueAccess.finding(in: result, createsPath: createsPath, contenders[id].machine.policy) {
            case .createdPath:
                isFirst = true
                clients[client].keys.recordPathCreated(path)
            case .contendedKey: clients[client].keys.recordContention(path)
            case .sequenceNumbers(let numbers):
                contenders[id].usedExtraSequenceNumber = numbers.count > 1
                isFirst =
                    clients[client].fastPaths[path]?.recordCreate(
                        sequence: numbers.lowerBound, through: numbers.upperBound) ?? false
                if isFirst { fastPathGrants += 1 }
            case .nothing: break
            }
            post(
                QueueMachine.QueueRequest.create(prefix: prefix).event(result.map(\.response), isFirst: isFirst), to: id
            )
        case .leave(let name): deleted(name, of: id, result.map { _ in })
        case .deletePath: break
        }
    }

    private mutating func deleted(_ name: String, of id: Int, _ result: Result<Void, RequestFailure>) {
        let contender = contenders[id]
        if case .success = result, let (node, last) = contender.emptiesThrough, node == name {
            clients[contender.client].fastPaths[contender.path]?.recordDelete(sequence: last)
        }
        post(.deleted(name: name, result), to: id)
    }
}
