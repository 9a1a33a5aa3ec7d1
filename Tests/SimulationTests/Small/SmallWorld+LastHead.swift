import ZooKeeper

@testable import ZooKeeperLocks

/// Sets up queues that are long enough to need the last head, and checks what their waiters conclude from it.
extension SmallWorld {
    /// Lets all contenders join in order, behind the record of an earlier holder, and then lets `releases` of them leave.
    mutating func setUpQueue(releases: Int) {
        (tree.record, tree.nextSequence) = (Name(contender: 0, entry: 0, sequence: 5), 6)
        for index in servers.indices { servers[index].tree = tree }
        for step in contenders.indices.map({ Step.enter(UInt8($0)) }) + (0..<releases).map({ .endBody(UInt8($0)) }) {
            take(step)
            while let next = steps.first(where: \.passesAMessage) { take(next) }
        }
    }

    /// Applies the world's own injected bug to an event for a contender.
    func distort(_ event: QueueMachine.Event, for number: Int) -> QueueMachine.Event {
        guard acceptsAnyRecord, case .parentRead(let step, .success(.ours(_?, _)), let version) = event,
            let required = contenders[number].wait?.requiredLastHead
        else { return event }
        return .parentRead(step: step, .success(.ours(lastHead: required)), version: version)
    }

    /// Returns whether `event` has just shown a waiter through the last head that its predecessor is the head.
    func lastHeadDecided(_ event: QueueMachine.Event, for number: Int, after previous: QueueMachine.Wait?) -> Bool {
        guard case .parentRead = event, let previous, previous.requiredLastHead != nil, !previous.predecessorIsHead
        else { return false }
        return contenders[number].wait?.predecessorIsHead ?? contenders[number].isInBody
    }

    /// Returns a violation if a waiter believes its predecessor to be the head, but another znode blocks it too.
    var wrongBelief: String? {
        for (index, contender) in contenders.enumerated() {
            guard let wait = contender.wait, wait.predecessorIsHead, tree.contains(Name(wait.own.name)) else {
                continue
            }
            let predecessor = Name(wait.predecessor.string)
            let watched = wait.earlierReaders.map { Name($0.string) } + [predecessor]
            let other = blocker(of: contender.machine.policy, Name(wait.own.name)) { watched.contains($0.name) }
            if let other { return "c\(index) takes \(predecessor.string) for the head, but \(other.string) is ahead" }
        }
        return nil
    }
}

extension SmallContender {
    var wait: QueueMachine.Wait? { if case .waiting(let wait) = machine.phase { wait } else { nil } }
}

extension SmallWorld.Step {
    fileprivate var passesAMessage: Bool {
        switch self {
        case .serve, .apply, .deliver: true
        default: false
        }
    }
}
