@testable import ZooKeeper
@testable import ZooKeeperLocks

/// Models how `Session` and `Contender` use `UncontendedFastPath`.
extension SmallWorld {
    mutating func submit(_ clientRequest: SmallAsk, _ client: Int) {
        guard clients[client].isConnected else { return clients[client].parked.append(clientRequest) }
        clients[client].outstanding.append(clientRequest)
        clients[client].toServer.append(clientRequest)
    }

    /// Returns whether the request deletes a znode that is first in the queue, and records the pending deletion if so.
    mutating func isLeaving(_ number: Int, _ client: Int, _ operation: Inquiry) -> Bool {
        guard case .ofMachine(.delete(let name, _)) = operation, contestants[number].machine.firstNode?.string == name,
            clients[client].vacancy != nil
        else { return false }
        clients[client].vacancy?.leaving(Int32(Name(name).sequence))
        return true
    }

    /// Updates the client's fast-path state from a response. Returns whether a newly created znode is known to be first
    /// in the queue.
    mutating func noteVacancy(_ number: Int, _ clientRequest: SmallAsk, _ result: Result<Answer, SmallPacket.Refused>)
        -> Bool
    {
        switch (clientRequest.operation, result) {
        case (.watchParent(let attempt), .success): clients[number].vacancy?.watchIsSet(attempt)
        case (.watchParent(let attempt), .failure): clients[number].vacancy?.watchIsOver(attempt)
        case (.ofMachine(.create), .success(.created(let own))) where permits == nil:
            let sequence = Int32(Name(own.name).sequence)
            return clients[number].vacancy?.made(sequence, last: sequence) ?? false
        case (.ofMachine(.delete(let name, _)), .success) where clientRequest.leaves:
            clients[number].vacancy?.left(Int32(Name(name).sequence))
            guard let attempt = clients[number].vacancy?.wantsWatch() else { break }
            submit(SmallAsk(contender: 0, entry: 0, operation: .watchParent(attempt: attempt)), number)
        default: break
        }
        return false
    }
}
