import ZooKeeperTestKit

@testable import ZooKeeper
@testable import ZooKeeperLocks

/// Models how `Session` and `Contender` use `UncontendedFastPath`.
extension World {
    /// Records the response to a create request. Returns whether the new znode is known to be first in the queue.
    mutating func recordCreate(_ client: Int, _ contender: Int, _ answer: Result<QueueResponse, RequestFailure>) -> Bool
    {
        let outcome = answer.map { QueueWrite.Outcome(response: $0) }
        guard
            case .sequenceNumbers(let numbers) = QueueAccess.finding(
                in: outcome, of: .grouped(createsPath: false), contenders[contender].machine.policy)
        else { return false }
        return clients[client].fastPath.recordCreate(sequence: numbers.lowerBound, through: numbers.upperBound)
    }

    /// Records that a znode is about to be deleted. Returns its sequence number if it was first in the queue.
    mutating func recordDeleteSent(_ client: Int, _ contender: Int, _ operation: QueueOperation) -> Int32? {
        guard case .ofMachine(.delete(let name, _)) = operation,
            let last = QueueAccess.exit(of: contenders[contender].machine, deleting: name).emptiesThrough
        else { return nil }
        clients[client].fastPath.recordDeleteSent(sequence: last)
        return last
    }

    mutating func recordDelete(_ client: Int, _ last: Int32) {
        clients[client].fastPath.recordDelete(sequence: last)
        guard let attempt = clients[client].fastPath.requestWatchIfNeeded() else { return }
        clients[client].lastParentWatch = attempt
        submit(.get(Self.path, watch: true), for: .vacancy(attempt), client)
    }

    mutating func handleParentWatchResponse(
        _ client: Int, _ attempt: Int, _ request: Client.Request, _ result: Result<Reply, TransportError>
    ) {
        clients[client].watches.add(.vacancy(attempt), for: request.request, result)
        // The client has already discarded a watch whose request timed out.
        guard !request.isAbandoned else { return }
        if case .success = result {
            clients[client].fastPath.recordWatchSet(attempt)
        } else {
            clients[client].fastPath.recordWatchEnded(attempt)
        }
    }
}
