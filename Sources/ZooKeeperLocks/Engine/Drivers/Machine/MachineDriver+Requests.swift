import ZooKeeper
import _ZooKeeperMutex

/// The requests with which every driver enters its queues and verifies its znodes. ``QueueAccess`` makes the choices.
extension MachineDriver {
    /// Sends a request for one queue that needs no further steps.
    func submit(
        _ request: QueueMachine.QueueRequest, in queue: Int, _ entry: Entry,
        as event: @escaping @Sendable (Result<QueueMachine.QueueResponse, RequestFailure>) -> Machine.Event
    ) {
        entry.session.submit(request.request(on: path(ofQueue: queue), .init(acl: [])), deadline: deadline) {
            entry.post(event($0.map { .init($0, in: entry.session.id) }))
        }
    }

    /// Sends an entry that joins no group; see ``QueueAccess/Entry/direct(createsPathAhead:)``.
    func enterDirectly(
        _ request: Request, _ access: QueueAccess.Entry, _ entry: Entry,
        handler: @escaping @Sendable (RequestResult) -> Void
    ) {
        for queue in 0..<queueCount { entry.services.writes.flush(path(ofQueue: queue), in: entry.session) }
        if access == .direct(createsPathAhead: true) { createPathsAhead(entry) }
        entry.session.submit(request, deadline: deadline, owner: entry, handler: handler)
        if !access.createsPath, configuration.pathIsTemporary { readKeyPaths(entry) }
    }

    /// Records what a create has shown about a queue. Returns `true` only if the contender is known to be first in it.
    func record(_ finding: QueueAccess.Finding, in queue: Int, _ entry: Entry) -> Bool {
        switch finding {
        case .createdPath:
            // One transaction has created the paths of all queues, so record that only once.
            if queue == 0 { recordKeyPathsCreated(entry) }
            return true
        case .contendedKey: entry.services.keys.table.withLock { $0.recordContention(path(ofQueue: queue)) }
        case .sequenceNumbers(let numbers):
            return entry.services.fastPaths.recordCreate(
                sequence: numbers.lowerBound, through: numbers.upperBound, in: path(ofQueue: queue))
        case .nothing: break
        }
        return false
    }

    /// Sends a quorum write that shows that the session is alive and that `nodes` exist.
    func verify(
        _ nodes: [NodePath], _ entry: Entry,
        as event: @escaping @Sendable (Result<Void, RequestFailure>) -> Machine.Event
    ) {
        // If the client cannot read any of the znodes, another write at least shows that the session is alive.
        let checked = nodes.isEmpty ? [path(ofQueue: 0)] : nodes
        entry.services.verifications.verify(checked, in: entry.session, deadline: deadline, owner: entry) {
            [self] result in
            guard case .failure(let failure) = result, failure.code == .notAuthorized, !nodes.isEmpty else {
                return entry.post(event(result.map { _ in }))
            }
            // The denied znode exists, because the server looks a znode up before it checks the ACL. The znodes before
            // it in the transaction exist too.
            verify(Array(nodes.dropFirst((failure.failedOperation ?? 0) + 1)), entry, as: event)
        }
    }
}
