@testable import ZooKeeper
@testable import ZooKeeperLocks

/// Models how `Session` and `Contender` use `UncontendedFastPath`.
extension SmallWorld {
    mutating func submit(_ clientRequest: SmallRequest, _ client: Int) {
        guard clients[client].isConnected else { return clients[client].parked.append(clientRequest) }
        clients[client].outstanding.append(clientRequest)
        clients[client].toServer.append(clientRequest)
    }

    /// Returns whether the request deletes a znode that is first in the queue, and records the pending deletion if so.
    mutating func recordDeleteSent(_ number: Int, _ client: Int, _ operation: QueueOperation) -> Bool {
        guard case .ofMachine(.delete(let name, _)) = operation, clients[client].fastPath != nil,
            let last = QueueAccess.exit(of: contenders[number].machine, deleting: name).emptiesThrough
        else { return false }
        clients[client].fastPath?.recordDeleteSent(sequence: last)
        return true
    }

    /// Updates the client's fast-path state from a response. Returns whether a newly created znode is known to be first
    /// in the queue.
    mutating func updateFastPath(
        _ number: Int, _ clientRequest: SmallRequest, _ result: Result<QueueResponse, SmallPacket.Rejection>
    )
        -> Bool
    {
        switch (clientRequest.operation, result) {
        case (.watchParent(let attempt), .success): clients[number].fastPath?.recordWatchSet(attempt)
        case (.watchParent(let attempt), .failure): clients[number].fastPath?.recordWatchEnded(attempt)
        case (.ofMachine(.create), .success(let response)):
            let policy = contenders[Int(clientRequest.contender)].machine.policy
            let finding = QueueAccess.finding(
                in: .success(.init(response: response)), of: .grouped(createsPath: false), policy)
            guard case .sequenceNumbers(let used) = finding else { break }
            return clients[number].fastPath?.recordCreate(sequence: used.lowerBound, through: used.upperBound) ?? false
        case (.ofMachine(.delete(let name, _)), .success) where clientRequest.releasesHead:
            clients[number].fastPath?.recordDelete(sequence: Int32(Name(name).sequence))
            guard let attempt = clients[number].fastPath?.requestWatchIfNeeded() else { break }
            submit(SmallRequest(contender: 0, entry: 0, operation: .watchParent(attempt: attempt)), number)
        default: break
        }
        return false
    }
}
