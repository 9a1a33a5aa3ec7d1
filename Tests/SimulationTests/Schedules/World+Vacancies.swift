import ZooKeeperTestKit

@testable import ZooKeeper
@testable import ZooKeeperLocks

/// Models how `Session` and `Contender` use `UncontendedFastPath`.
extension World {
    /// Records the response to a create request. Returns whether the new znode is known to be first in the queue.
    mutating func isFirst(_ client: Int, _ contender: Int, _ answer: Result<Answer, RequestFailure>) -> Bool {
        guard !contenders[contender].machine.policy.isCounted, case .success(.created(let own)) = answer,
            let number = SequenceNumber(ofName: own.name)?.rawValue
        else { return false }
        return clients[client].vacancy.made(number, last: number)
    }

    /// Records that a znode is about to be deleted. Returns its sequence number if it was first in the queue.
    mutating func leaving(_ client: Int, _ contender: Int, _ operation: Inquiry) -> Int32? {
        guard case .ofMachine(.delete(let name, _)) = operation,
            contenders[contender].machine.firstNode?.string == name,
            let last = SequenceNumber(ofName: name)?.rawValue
        else { return nil }
        clients[client].vacancy.leaving(last)
        return last
    }

    mutating func left(_ client: Int, _ last: Int32) {
        clients[client].vacancy.left(last)
        guard let attempt = clients[client].vacancy.wantsWatch() else { return }
        clients[client].lastVacancyWatch = attempt
        submit(.get(Self.path, watch: true), for: .vacancy(attempt), client)
    }

    mutating func watched(
        _ client: Int, _ attempt: Int, _ request: Client.Request, _ result: Result<Reply, Refusal>
    ) {
        clients[client].watches.add(.vacancy(attempt), for: request.request, result)
        // The client has already discarded a watch whose request timed out.
        guard !request.isAbandoned else { return }
        if case .success = result {
            clients[client].vacancy.watchIsSet(attempt)
        } else {
            clients[client].vacancy.watchIsOver(attempt)
        }
    }
}
