import ZooKeeper

@testable import ZooKeeperLocks

/// Models how `Session.joinWatch` shares watches between contenders of one session.
extension SmallWorld {
    enum Sharing {
        case isSet(QueueMachine.Event?)
        case isPending
    }

    /// Shares an existing or pending watch if possible. Returns `nil` if a request must be sent or the action is not a
    /// watch.
    mutating func join(_ number: Int, _ action: QueueMachine.Action) -> Sharing? {
        guard let operation = QueueOperation(action), let name = operation.sharableWatchNode,
            !contenders[number].machine.isOwn(name)
        else {
            return nil
        }
        let client = contenders[number].client
        let clientRequest = SmallRequest(
            contender: UInt8(number), entry: contenders[number].entry, operation: operation)
        let isSet = clients[client].watches.contains { $0.name == Name(name) && $0.isCurrent }
        guard isSet || isPending(operation, client) else { return nil }
        note("c\(number) shares the watch on \(name)")
        watchesJoined += 1
        if isSet {
            clients[client].watches.append(.init(clientRequest: clientRequest, name: Name(name)))
        } else if !joinsWatchesTooEarly {
            clients[client].watchSharers.append(clientRequest)
        }
        if isSet, confirmsWatchesLate {
            contenders[number].unconfirmedWatches.append(operation)
            return .isPending
        }
        return isSet || joinsWatchesTooEarly ? .isSet(operation.event(.success(.done))) : .isPending
    }

    private func isPending(_ operation: QueueOperation, _ client: Int) -> Bool {
        clients[client].outstanding.contains { $0.operation == operation }
            || clients[client].parked.contains { $0.operation == operation }
    }

    /// Passes the response to a watch request on to the contenders that share it. The sender has already received it.
    mutating func completeSharedWatches(
        of operation: QueueOperation, _ answer: Result<QueueResponse, RequestFailure>, _ client: Int
    ) {
        guard let name = operation.sharableWatchNode, !clients[client].watchSharers.isEmpty else { return }
        let following = clients[client].watchSharers.filter { $0.operation == operation }
        clients[client].watchSharers.removeAll { $0.operation == operation }
        for clientRequest in following {
            if case .success = answer {
                clients[client].watches.append(.init(clientRequest: clientRequest, name: Name(name)))
            }
            guard contenders[Int(clientRequest.contender)].entry == clientRequest.entry else { continue }
            post(Int(clientRequest.contender), operation.event(answer))
        }
    }

    /// Fails the contenders that share a watch request that ended without a response.
    mutating func failSharedWatches(_ client: Int) {
        let all = clients[client].watchSharers
        let lost = all.filter { !isPending($0.operation, client) }
        clients[client].watchSharers = all.filter { isPending($0.operation, client) }
        for clientRequest in lost { fail(clientRequest, .connectionLost, isSent: true) }
    }
}
