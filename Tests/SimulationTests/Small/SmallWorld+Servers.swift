import ZooKeeper

@testable import ZooKeeperLocks

extension SmallWorld {
    // MARK: The leader

    mutating func append(_ change: SmallChange, failure: ZooKeeperError.Code? = nil, origin: Int = -1) {
        tree.apply(change)
        log.append(SmallLogEntry(change: change, failure: failure, origin: Int8(origin)))
    }

    mutating func commit(
        _ operation: QueueOperation, _ clientRequest: SmallRequest, of client: Int, isStraggler: Bool = false
    ) {
        let origin = isStraggler ? -1 : client
        func reject(_ code: ZooKeeperError.Code) { append(.none, failure: code, origin: origin) }
        guard !expired.contains(clients[client].session) else { return reject(.sessionExpired) }
        switch operation {
        case .ofMachine(.create(let prefix)):
            guard tree.hasParent else { return reject(.noNode) }
            zxid += 1
            var name = Name(prefix)
            name.sequence = tree.nextSequence
            append(.create(.init(name: name, czxid: zxid, session: clients[client].session)), origin: origin)
            let contender = contenders[Int(clientRequest.contender)]
            if contender.hasEnded, contender.entry == clientRequest.entry, !contender.isLost {
                violation = violation ?? "c\(clientRequest.contender) has already ended, but its znode was created"
            }
        case .ofMachine(.createParents):
            append(tree.hasParent ? .none : .makeParent, origin: origin)
        case .ofMachine(.delete(let string, let version)):
            let name = Name(string)
            guard tree.contains(name) else { return reject(.noNode) }
            guard [nil, -1, tree.version].contains(version) else { return reject(.badVersion) }
            append(.delete(name, recording: version != nil), origin: origin)
        case .ofMachine(.verify(let string, _)):
            tree.contains(Name(string)) ? append(.none, origin: origin) : reject(.noNode)
        case .ofMachine(.flush):
            tree.hasParent ? append(.none, origin: origin) : reject(.noNode)
        case .ofMachine(.touch(let string)):
            let name = Name(string)
            tree.contains(name) ? append(.write(name), origin: origin) : reject(.noNode)
        case .ofMachine(.replace(let string, let reader)):
            let name = Name(string)
            guard !tree.contains(Name(reader)) else { return reject(.nodeExists) }
            guard tree.contains(name) else { return reject(.noNode) }
            zxid += 1
            append(
                .replace(name, .init(name: Name(reader), czxid: zxid, session: clients[client].session)), origin: origin
            )
        case .ofMachine(.list), .ofMachine(.listAndWatch), .ofMachine(.watch), .ofMachine(.readParent),
            .ofMachine(.readNode),
            .watchParent:
            break
        }
    }

    // MARK: A client's server

    /// Delivers the client's next request to its server. A write is forwarded to the leader immediately, even if
    /// earlier requests are pending.
    mutating func serve(_ client: Int) {
        let clientRequest = clients[client].toServer.removeFirst()
        servers[client].pending.append(clientRequest)
        if clientRequest.operation.isWrite { commit(clientRequest.operation, clientRequest, of: client) }
        respondToReads(client)
    }

    mutating func apply(_ client: Int) {
        let logged = log[servers[client].applied]
        servers[client].applied += 1
        let deletedNames: [Name]
        switch logged.change {
        case .delete(let name, _), .replace(let name, _): deletedNames = [name]
        case .close(let session): deletedNames = servers[client].tree.nodes.filter { $0.session == session }.map(\.name)
        default: deletedNames = []
        }
        servers[client].tree.apply(logged.change)
        for name in deletedNames where servers[client].watches.contains(name) {
            servers[client].watches.removeAll { $0 == name }
            if clients[client].isConnected { clients[client].toClient.append(.deleted(name)) }
        }
        switch logged.change {
        case .write(let name): fireWatch(client, .changed(name), of: name)
        case .delete(_, recording: true): fireWatch(client, .changed(.parent), of: .parent)
        case .removeParent: fireWatch(client, .deleted(.parent), of: .parent)
        default: break
        }
        if !deletedNames.isEmpty || logged.change.creates { fireWatch(client, .changed(.children), of: .children) }
        if case .close(clients[client].session) = logged.change, clients[client].isConnected {
            return dropConnection(client)
        }
        guard Int(logged.origin) == client, clients[client].isConnected else { return }
        let clientRequest = servers[client].pending.removeFirst()
        if let failure = logged.failure {
            clients[client].toClient.append(.response(clientRequest, .failure(.init(code: failure))))
        } else if case .create(let node) = logged.change {
            let own = QueueMachine.OwnNode(name: node.name.string, czxid: Int64(node.czxid))
            clients[client].toClient.append(.response(clientRequest, .success(.created(own))))
        } else {
            clients[client].toClient.append(.response(clientRequest, .success(.done)))
        }
        respondToReads(client)
    }

    private mutating func fireWatch(_ client: Int, _ packet: SmallPacket, of name: Name) {
        guard let index = servers[client].watches.firstIndex(of: name) else { return }
        servers[client].watches.remove(at: index)
        if clients[client].isConnected { clients[client].toClient.append(packet) }
    }

    private mutating func respondToReads(_ client: Int) {
        while let clientRequest = servers[client].pending.first, !clientRequest.operation.isWrite {
            servers[client].pending.removeFirst()
            clients[client].toClient.append(.response(clientRequest, read(clientRequest.operation, client)))
        }
    }

    private mutating func read(_ operation: QueueOperation, _ client: Int) -> Result<
        QueueResponse, SmallPacket.Rejection
    > {
        let tree = servers[client].tree
        switch operation {
        case .ofMachine(.list) where tree.hasParent: return .success(.names(tree.nodes.map(\.name.string)))
        case .ofMachine(.listAndWatch) where tree.hasParent:
            if !servers[client].watches.contains(.children) { servers[client].watches.append(.children) }
            return .success(.names(tree.nodes.map(\.name.string)))
        case .watchParent where tree.hasParent:
            if !servers[client].watches.contains(.parent) { servers[client].watches.append(.parent) }
            return .success(.done)
        case .ofMachine(.readParent) where tree.hasParent:
            let head = tree.record.flatMap { ContenderName($0.string) }
            return .success(
                .data(.ours(lastHead: head, permits: permits), version: permits == nil ? tree.version : nil))
        case .ofMachine(.watch(let string)):
            let name = Name(string)
            guard tree.contains(name) else { break }
            guard !isPrivate || contenders[Int(name.contender)].client == client else {
                return .failure(.init(code: .notAuthorized))
            }
            if !servers[client].watches.contains(name) { servers[client].watches.append(name) }
            return .success(.done)
        case .ofMachine(.readNode(let string, _)):
            let name = Name(string)
            guard let node = tree.nodes.first(where: { $0.name == name }) else { break }
            return .success(.node(czxid: Int64(node.czxid), isOurs: node.session == clients[client].session))
        default: break
        }
        return .failure(.init(code: .noNode))
    }
}
