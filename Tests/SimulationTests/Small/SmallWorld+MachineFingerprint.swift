import ZooKeeper

@testable import ZooKeeperLocks

/// Adds the contenders and their state machines to a state's fingerprint.
extension SmallWorld {
    func add(_ contender: SmallContender, to hash: inout Fingerprint) {
        var flags: UInt64 = 0
        for flag in [
            contender.hasEntered, contender.hasEnded, contender.isInBody, contender.isLost, contender.hasEndedBody,
            contender.hasDeparted,
        ] { flags = flags << 1 | (flag ? 1 : 0) }
        hash.add(flags)
        guard contender.hasEntered, !contender.hasEnded else { return }
        if let own = contender.own { add(own, to: &hash) } else { hash.add(1) }
        let machine = contender.machine
        var pauses: UInt64 = 0
        for (step, pause) in contender.pauses {
            var one = hash.fresh
            one.add(step == machine.step)
            switch pause {
            case .backOff: one.add(1)
            case .untilNextQuorumWrite: one.add(3)
            }
            pauses &+= one.value
        }
        hash.add(pauses)
        for operation in contender.unconfirmedWatches { add(operation.sharableWatchNode ?? "", to: &hash) }
        add(machine, to: &hash)
    }

    private func add(_ machine: QueueMachine, to hash: inout Fingerprint) {
        add(machine.phase, to: &hash)
        hash.add(machine.isConnected)
        hash.add(machine.parentAttempts)
        switch machine.exitReason {
        case nil: hash.add(0)
        case .released: hash.add(1)
        case .timedOut: hash.add(2)
        case .cancelled: hash.add(3)
        case .unavailable: hash.add(4)
        case .failed: hash.add(5)
        case .permitCountMismatch, .stripeLayoutMismatch: hash.add(6)
        case .unsatisfiable: hash.add(7)
        }
        hash.add(machine.hasReportedExit)
        hash.add(machine.hasWaited)
        // A contender that is leaving sets no further watch.
        hash.add(machine.hasListedInConnection && machine.exitReason == nil)
        if fastPathRules != nil {
            hash.add(machine.expectsEmptyQueue)
            if let name = machine.firstNode?.string { add(name, to: &hash) } else { hash.add(1) }
        }
        hash.add((machine.lastHeadState.hasRead ? 2 : 0) + (machine.lastHeadState.isExpectedToMatch ? 1 : 0))
        add(version: machine.lastHeadState.version, to: &hash)
        if machine.policy.claim != .exclusive {
            hash.add(machine.policy.claim == .read ? 1 : 2)
            hash.add(machine.parentPermits == nil)
            hash.add(machine.touch.map { $0 == .due ? 1 : 2 } ?? 3)
            hash.add(machine.replacement.map { $0.isInFlight ? 1 : 2 } ?? 3)
        }
        var sum: UInt64 = 0
        for (name, isDiscarded) in machine.pendingDeletes.entries {
            var one = hash.fresh
            add(name, to: &one)
            one.add(isDiscarded)
            sum &+= one.value
        }
        machine.watches.forEach { name, progress in
            var one = hash.fresh
            add(name, to: &one)
            switch progress {
            case .requested: one.add(12)
            case .set: one.add(13)
            case .rejected: one.add(14)
            }
            sum &+= one.value
        }
        hash.add(sum)
    }

    private func add(_ phase: QueueMachine.Phase, to hash: inout Fingerprint) {
        switch phase {
        case .idle: hash.add(1)
        case .awaitingRetry(let step):
            hash.add(2)
            add(step, to: &hash)
        case .delayed(let step):
            hash.add(3)
            add(step, to: &hash)
        case .entering(let created, let listed):
            hash.add(4)
            add(created?.map { .created($0) }, to: &hash)
            add(listed?.map { .names($0.names) }, to: &hash)
        case .creatingParents: hash.add(5)
        case .listing(let own):
            hash.add(6)
            add(own, to: &hash)
        case .waiting(let wait):
            hash.add(7)
            add(wait.own, to: &hash)
            add(wait.predecessor.string, to: &hash)
            hash.add(wait.earlierReaders.count)
            for reader in wait.earlierReaders { add(reader.string, to: &hash) }
            if let forerunner = wait.secondPredecessor { add(forerunner.string, to: &hash) } else { hash.add(1) }
            hash.add(wait.requiredLastHead.map { Int(wait.predecessor.sequence.rawValue - $0.sequence.rawValue) } ?? -1)
            for flag in [wait.predecessorIsHead, wait.predecessorIsGone, wait.isReadingParent] { hash.add(flag) }
        case .verifying(let own):
            hash.add(8)
            add(own, to: &hash)
        case .held(let own, let isLost):
            hash.add(isLost ? 9 : 10)
            add(own, to: &hash)
        case .recovering(let passed, let listed):
            hash.add(12)
            add(passed?.map { .done }, to: &hash)
            add(listed?.map { .names($0.names) }, to: &hash)
        case .adopting(let name, let queue):
            hash.add(13)
            add(name, to: &hash)
            add(queue.names, to: &hash)
        case .leaving: hash.add(14)
        case .betweenSessions: hash.add(15)
        case .ended: hash.add(16)
        case .awaitingRenewal: hash.add(18)
        case .rejoining: hash.add(19)
        case .firstWaiter(let own):
            hash.add(17)
            add(own, to: &hash)
        }
    }

    /// Adds a response, or a marker if it has not arrived yet.
    private func add(_ answer: Result<QueueResponse, RequestFailure>?, to hash: inout Fingerprint) {
        guard let answer else { return hash.add(1) }
        add(answer.mapError { SmallPacket.Rejection(code: $0.code) }, to: &hash)
    }

    private func add(_ step: QueueMachine.Step, to hash: inout Fingerprint) {
        switch step {
        case .enter: hash.add(1)
        case .createParents: hash.add(2)
        case .list(let own):
            hash.add(3)
            add(own, to: &hash)
        case .verify(let own):
            hash.add(4)
            add(own, to: &hash)
        case .recover: hash.add(6)
        case .adopt(let name, let queue):
            hash.add(7)
            add(name, to: &hash)
            add(queue.names, to: &hash)
        case .listAndWatch(let own):
            hash.add(8)
            add(own, to: &hash)
        }
    }
}

extension QueueListing {
    fileprivate var names: [String] { contenders.map(\.string) + unmatchedWitnesses }
}
