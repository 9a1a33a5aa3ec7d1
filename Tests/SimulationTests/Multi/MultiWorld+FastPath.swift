@testable import ZooKeeper
@testable import ZooKeeperLocks
@testable import ZooKeeperTestKit

/// Models how `Session`, `Contender` and `MultiLockDriver` use `UncontendedFastPath`.
extension MultiWorld {
    mutating func change<Value>(_ client: Int, _ path: NodePath, _ body: (inout UncontendedFastPath) -> Value)
        -> Value
    {
        body(&clients[client].fastPaths[path, default: setting.fastPath ?? UncontendedFastPath()])
    }

    /// Returns whether the attempt takes the fast path and skips listing its queues.
    mutating func takesFastPath(_ actor: Int) -> Bool {
        // Any prediction of `KeyTable` must be safe, so half of the attempts expect their keys to be unused.
        if setting.hasKeys, case .multi = actors[actor].machine { return actor % 2 == 0 }
        let (client, paths) = (actors[actor].client, actors[actor].paths)
        if setting.groupWindow != nil, case .queue = actors[actor].machine {
            // Only an entry that expects an empty queue can join a group.
            return usesKeys(actors[actor].contender)
                ? clients[client].keys.expectsMissingPath(paths[0]) : actor % 5 != 0
        }
        guard setting.fastPath != nil else { return false }
        guard paths.allSatisfy({ clients[client].fastPaths[$0]?.isLikelyEmpty ?? false }) else { return false }
        for path in paths { _ = change(client, path) { $0.useIfAvailable() } }
        return true
    }

    /// Updates the fast-path state from a response. Returns whether the newly created znodes are known to be first in
    /// their queues.
    mutating func updateFastPaths(_ client: Int, _ clientRequest: MultiRequest, _ result: Result<Reply, TransportError>)
        -> Bool
    {
        guard setting.fastPath != nil else { return false }
        let paths = actors[clientRequest.actor].paths
        switch (clientRequest.question, result) {
        case (.watchParent(let path, let attempt), _):
            clients[client].watches.add(
                .init(operation: .watchParent(attempt: attempt)), for: clientRequest.request, result)
            let isThere = if case .success = result { true } else { false }
            change(client, path) { isThere ? $0.recordWatchSet(attempt) : $0.recordWatchEnded(attempt) }
        case (.operation(nil, .ofMachine(.create(let prefix))), .success(let reply)):
            let response = QueueResponse(to: .ofMachine(.create(prefix: prefix)), reply, in: clients[client].session)
            guard case .created(let own) = response else { return false }
            return recordCreate(client, [own.name], paths)
        case (.ofGroup(.create), .success(let reply)):
            guard let entered = try? GroupRequest.entered(.success(reply), paths).get() else { return false }
            return recordCreate(client, entered.names, paths)
        case (.operation(nil, .ofMachine(.delete)), .success), (.ofGroup(.removeAll), .success):
            for place in clientRequest.releasedPositions { recordDelete(client, place) }
        default: break
        }
        return false
    }

    private mutating func recordCreate(_ client: Int, _ names: [String], _ paths: [NodePath]) -> Bool {
        var isFirst = true
        for (queue, name) in names.enumerated() {
            guard let place = MultiRequest.Position(name, in: paths[queue]) else { return false }
            if !change(client, place.path, { $0.recordCreate(sequence: place.number, through: place.last) }) {
                isFirst = false
            }
        }
        return isFirst
    }

    /// Records that `question` is about to delete znodes, and returns the positions of those that were first in their
    /// queues.
    mutating func recordDeleteSent(_ actor: Int, _ question: MultiOperation, first: [Int]) -> [MultiRequest.Position] {
        guard setting.fastPath != nil else { return [] }
        let paths = actors[actor].paths
        var places: [MultiRequest.Position?] = []
        switch (question, actors[actor].machine) {
        case (.operation(nil, .ofMachine(.delete(let name, _))), .queue(let machine))
        where QueueAccess.exit(of: machine, deleting: name).emptiesThrough != nil:
            places = [MultiRequest.Position(name, in: paths[0])]
        case (.ofGroup(.removeAll(let nodes, _)), _):
            places = nodes.filter { first.contains($0.queue) }
                .map { MultiRequest.Position($0.name, in: paths[$0.queue]) }
        default: break
        }
        let known = places.compactMap { $0 }
        for place in known { change(actors[actor].client, place.path) { $0.recordDeleteSent(sequence: place.last) } }
        return known
    }

    mutating func recordDelete(_ client: Int, _ place: MultiRequest.Position) {
        let attempt = change(client, place.path) { vacancy -> Int? in
            vacancy.recordDelete(sequence: place.last)
            return vacancy.requestWatchIfNeeded()
        }
        guard let attempt else { return }
        let question = MultiOperation.watchParent(place.path, attempt: attempt)
        submit(MultiRequest(actor: 0, entry: 0, question: question, request: question.request([])), client)
    }
}
