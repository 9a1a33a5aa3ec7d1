import Testing
import ZooKeeper

@testable import ZooKeeperLocks

/// Tests which actions the multi-lock machine produces, and when.
@Suite struct MultiLockMachineTests {
    typealias Machine = MultiLockMachine
    typealias Node = MultiLockMachine.Node

    private static let uuid = Harness.uuid
    private static let czxid: Int64 = 77

    private func create(_ uuid: String) -> Machine.Action { .create(prefix: "_c_\(uuid)-lock-") }

    private func nodes(_ sequences: [Int32]) -> [Node] {
        sequences.enumerated().map { Node(queue: $0, name: Harness.name($1)) }
    }

    /// Returns a contender with sequence numbers 5 and 9 in two queues. `other(1)` is ahead of it in the queues listed
    /// in `ahead`.
    private func placed(ahead: Set<Int> = [], onlyIfAvailable: Bool = false) -> (Machine, [Machine.Action]) {
        var machine = entered(onlyIfAvailable: onlyIfAvailable)
        _ = machine.handle(.created(.success(.init(names: [Harness.name(5), Harness.name(9)]))))
        for (queue, sequence) in [Int32(5), 9].enumerated() {
            let names: [String] = (ahead.contains(queue) ? [Harness.other(1)] : []) + [Harness.name(sequence)]
            _ = machine.handle(.listed(step: 1, queue: queue, .success(QueueListing(names))))
        }
        let actions = machine.handle(.czxidRead(step: 2, .success((Self.czxid, true))))
        return (machine, actions)
    }

    private func entered(onlyIfAvailable: Bool = false) -> Machine {
        var machine = Machine(count: 2, onlyIfAvailable: onlyIfAvailable)
        #expect(
            machine.handle(.enter(uuid: Self.uuid, isConnected: true)) == [create(Self.uuid), .list(step: 1)])
        return machine
    }

    private func isGrant(_ action: Machine.Action) -> Bool { if case .grant = action { true } else { false } }

    @Test func entersAllQueuesTogetherAndReadsToken() {
        var machine = entered()
        #expect(machine.handle(.listed(step: 1, queue: 0, .success([Harness.name(5)]))) == [])
        let names = [Harness.name(5), Harness.name(9)]
        #expect(machine.handle(.created(.success(.init(names: names)))) == [])
        let requests = machine.handle(.listed(step: 1, queue: 1, .success([Harness.name(9)])))
        #expect(requests == [.readCzxid(Node(queue: 0, name: names[0]), step: 2)])
        let actions = machine.handle(.czxidRead(step: 2, .success((Self.czxid, true))))
        #expect(actions.last == .grant(nodes([5, 9]), czxid: Self.czxid))
        #expect(machine.isHeld)
    }

    @Test func singleQueueTakesTokenFromCreateResponse() {
        var machine = Machine(count: 1, onlyIfAvailable: false)
        _ = machine.handle(.enter(uuid: Self.uuid, isConnected: true))
        _ = machine.handle(.created(.success(.init(names: [Harness.name(5)], czxid: 7))))
        let actions = machine.handle(.listed(step: 1, queue: 0, .success([Harness.name(5)])))
        #expect(actions.last == .grant(nodes([5]), czxid: 7))
    }

    @Test func grantRequiresHeadOfEveryQueue() {
        var (machine, actions) = placed(ahead: [0, 1])
        #expect(!actions.contains(where: isGrant))
        for queue in 0..<2 {
            _ = machine.handle(.inQueue(queue, .watched(Harness.other(1), .success(()))))
            _ = machine.handle(.inQueue(queue, .watched(Harness.name(queue == 0 ? 5 : 9), .success(()))))
        }
        actions = machine.handle(.inQueue(1, .changed(Harness.other(1), .deleted)))
        #expect(!actions.contains(where: isGrant) && machine.heads == [1])
        actions = machine.handle(.inQueue(0, .changed(Harness.other(1), .deleted)))
        #expect(actions.last == .grant(nodes([5, 9]), czxid: Self.czxid))
    }

    /// The lease is checked only once the contender is at the head of all queues.
    @Test func invalidLeaseIsVerifiedBeforeGrant() {
        var (machine, _) = placed(ahead: [0])
        _ = machine.handle(.inQueue(0, .watched(Harness.other(1), .success(()))))
        _ = machine.handle(.inQueue(0, .watched(Harness.name(5), .success(()))))
        _ = machine.handle(.inQueue(1, .watched(Harness.name(9), .success(()))))
        let requests = machine.handle(.inQueue(0, .changed(Harness.other(1), .deleted)), leaseIsValid: false)
        #expect(requests.last == .verify(nodes([5, 9]), step: 3))
        #expect(
            machine.handle(.verified(step: 3, .success(())), leaseIsValid: false).last
                == .pause(.untilNextQuorumWrite, step: 4)
        )
        #expect(machine.handle(.paused(step: 4)) == [.verify(nodes([5, 9]), step: 5)])
        #expect(machine.handle(.verified(step: 5, .success(()))).last == .grant(nodes([5, 9]), czxid: Self.czxid))
    }

    /// A contender that reached the head of a queue before the connection was lost does not know whether its znode
    /// still exists.
    @Test func headFromPreviousConnectionIsVerifiedBeforeGrant() {
        var (machine, _) = placed(ahead: [0])
        _ = machine.handle(.suspended)
        _ = machine.handle(.connected)
        _ = machine.handle(.inQueue(0, .watched(Harness.other(1), .success(()))))
        _ = machine.handle(.inQueue(0, .watched(Harness.name(5), .success(()))))
        let requests = machine.handle(.inQueue(0, .changed(Harness.other(1), .deleted)))
        #expect(requests.last == .verify(nodes([5, 9]), step: 3))
    }

    @Test func missingParentCausesAllParentsToBeCreated() {
        var machine = entered()
        _ = machine.handle(.created(.failure(RequestFailure(.noNode, failedOperation: 0))))
        _ = machine.handle(.listed(step: 1, queue: 0, .failure(RequestFailure(.noNode))))
        let actions = machine.handle(.listed(step: 1, queue: 1, .success([])))
        #expect(actions == [.createParents(step: 2)])
        #expect(machine.handle(.parentCreated(step: 2, queue: 1, .success(()))) == [])
        #expect(
            machine.handle(.parentCreated(step: 2, queue: 0, .success(()))) == [
                create(Self.uuid), .list(step: 3),
            ])
    }

    /// The parents were never created, so these attempts must not count towards the limit.
    @Test func sessionExpiryWhileCreatingParentsDoesNotFailAcquire() {
        var machine = entered()
        for _ in 0..<QueueMachine.maximumParentAttempts * 2 {
            _ = machine.handle(.created(.failure(RequestFailure(.noNode, failedOperation: 0))))
            _ = machine.handle(.listed(step: machine.step, queue: 0, .failure(RequestFailure(.noNode))))
            let actions = machine.handle(.listed(step: machine.step, queue: 1, .success([])))
            #expect(actions == [.createParents(step: machine.step)])
            #expect(machine.handle(.sessionEnded(.sessionExpired)) == [.awaitSession])
            _ = machine.handle(.enter(uuid: Self.uuid, isConnected: true))
        }
    }

    @Test func unauthorizedCreateReportsFailingQueue() {
        var machine = entered()
        let failure = RequestFailure(.notAuthorized, failedOperation: 1)
        _ = machine.handle(.created(.failure(failure)))
        _ = machine.handle(.listed(step: 1, queue: 0, .success([])))
        let actions = machine.handle(.listed(step: 1, queue: 1, .success([])))
        #expect(actions == [.reportExit(.failed(failure, operation: "create"), queue: 1, nil), .end])
    }

    // MARK: Lost responses

    private func abandon(_ queues: Int...) -> Machine.Action {
        .abandonCreate(prefix: "_c_\(Harness.uuid)-lock-", queues: queues)
    }

    private func recovering() -> Machine {
        var machine = entered()
        _ = machine.handle(.suspended)
        _ = machine.handle(.created(.failure(Harness.unknown)))
        _ = machine.handle(.listed(step: 1, queue: 0, .failure(Harness.notSent)))
        let actions = machine.handle(.listed(step: 1, queue: 1, .failure(Harness.notSent)))
        #expect(actions == [.flush(step: 2), .list(step: 2)])
        _ = machine.handle(.connected)
        _ = machine.handle(.flushed(step: 2, .success(())))
        return machine
    }

    @Test func recoveryAdoptsNodesOfCommittedTransaction() {
        var machine = recovering()
        _ = machine.handle(.listed(step: 2, queue: 0, .success([Harness.other(1), Harness.name(5)])))
        let actions = machine.handle(.listed(step: 2, queue: 1, .success([Harness.name(9)])))
        #expect(actions == [.readCzxid(Node(queue: 0, name: Harness.name(5)), step: 3)])
        let placed = machine.handle(.czxidRead(step: 3, .success((Self.czxid, true))))
        #expect(placed.contains { if case .inQueue(0, .send(.watch)) = $0 { true } else { false } })
        #expect(machine.heads == [1])
    }

    @Test func recoveryWithoutNodesRetriesWithAnotherUUID() {
        var machine = recovering()
        _ = machine.handle(.listed(step: 2, queue: 0, .success([Harness.other(1)])))
        let actions = machine.handle(.listed(step: 2, queue: 1, .failure(RequestFailure(.noNode))))
        #expect(actions == [abandon(0, 1), create(Harness.nextUUID), .list(step: 3)])
    }

    /// Another client deleted one of the znodes, or the transaction committed between the listings.
    @Test func incompleteSetOfNodesIsDeletedBeforeReentry() {
        var machine = recovering()
        _ = machine.handle(.listed(step: 2, queue: 0, .success([Harness.name(5)])))
        let actions = machine.handle(.listed(step: 2, queue: 1, .success([])))
        #expect(actions == [abandon(1), .removeAll(nodes([5]), recording: [:])])
        #expect(machine.handle(.removedAll(.success(()))) == [create(Harness.nextUUID), .list(step: 3)])
    }

    @Test func duplicateNodesAreAllDeleted() {
        var machine = recovering()
        _ = machine.handle(.listed(step: 2, queue: 0, .success([Harness.name(5), Harness.name(6)])))
        let actions = machine.handle(.listed(step: 2, queue: 1, .success([Harness.name(9), Harness.name(10)])))
        guard case .removeAll(let removed, [:], _) = actions.first else { return #expect(Bool(false), "\(actions)") }
        #expect(removed.count == 4)
    }

    @Test func cancellationDuringRecoveryAbandonsRequestIfNoNodeIsFound() {
        var machine = recovering()
        #expect(machine.handle(.giveUp(.cancelled)) == [])
        _ = machine.handle(.listed(step: 2, queue: 0, .success([])))
        let actions = machine.handle(.listed(step: 2, queue: 1, .success([])))
        #expect(actions == [abandon(0, 1), .reportExit(.cancelled, queue: nil, nil), .end])
    }

    @Test func cancellationDuringRecoveryDeletesFoundNodes() {
        var machine = recovering()
        #expect(machine.handle(.giveUp(.cancelled)) == [])
        _ = machine.handle(.listed(step: 2, queue: 0, .success([Harness.name(5)])))
        let actions = machine.handle(.listed(step: 2, queue: 1, .success([Harness.name(9)])))
        #expect(actions == [.removeAll(nodes([5, 9]), recording: [:])])
        #expect(machine.handle(.removedAll(.success(()))) == [.reportExit(.cancelled, queue: nil, nil), .end])
    }

    // MARK: Lost positions

    @Test func losingOnePositionLeavesAllQueues() {
        var (machine, _) = placed(ahead: [0, 1])
        for queue in 0..<2 {
            _ = machine.handle(.inQueue(queue, .watched(Harness.name(queue == 0 ? 5 : 9), .success(()))))
        }
        let actions = machine.handle(.inQueue(1, .changed(Harness.name(9), .deleted)))
        #expect(actions == [.flush(step: 3), .list(step: 3)])
        #expect(machine.queues.isEmpty)
        // The queue machines have been discarded, so events for them are ignored.
        #expect(machine.handle(.inQueue(0, .changed(Harness.other(1), .deleted))) == [])
        _ = machine.handle(.flushed(step: 3, .success(())))
        _ = machine.handle(.listed(step: 3, queue: 0, .success([Harness.other(1), Harness.name(5)])))
        let removal = machine.handle(.listed(step: 3, queue: 1, .success([Harness.other(1)])))
        #expect(removal == [.removeAll(nodes([5]), recording: [:])])
        #expect(machine.handle(.removedAll(.success(()))) == [create(Harness.nextUUID), .list(step: 4)])
    }

    /// A queue machine that is part of a multi-lock cannot re-enter by itself, so it neither lists nor watches.
    @Test func queueMachineOfMultiLockNeverReenters() {
        var machine = QueueMachine(onlyIfAvailable: false, isPartOfMultiLock: true)
        let names = [Harness.other(1), Harness.name(5)]
        _ = machine.handle(
            .nodeAssigned(Harness.own(5), uuid: Self.uuid, isConnected: true, .success(QueueListing(names))))
        _ = machine.handle(.watched(Harness.name(5), .success(())))
        #expect(machine.handle(.changed(Harness.name(5), .deleted)) == [.positionLost])
        #expect(machine.isEnded)
        for event in [QueueMachine.Event.connected, .paused(step: machine.step), .nodeMissing(Harness.name(5))] {
            #expect(machine.handle(event) == [])
        }
    }

    @Test func nextSessionReentersAllQueues() {
        var (machine, _) = placed(ahead: [0])
        #expect(machine.handle(.sessionEnded(.sessionExpired)) == [.awaitSession])
        let uuid = "11111111-2222-3333-4444-555555555555"
        #expect(machine.handle(.enter(uuid: uuid, isConnected: true)) == [create(uuid), .list(step: 3)])
    }

    @Test func losingOneNodeLosesLockAndReleaseDeletesTheRest() {
        var (machine, _) = placed()
        _ = machine.handle(.inQueue(0, .watched(Harness.name(5), .success(()))))
        #expect(
            machine.handle(.inQueue(0, .changed(Harness.name(5), .deleted))) == [
                .lose(.nodeDeleted), .discard(nodes([5, 9])[0]),
            ])
        #expect(machine.handle(.release) == [.removeAll(nodes([5, 9]), recording: [:], first: [0, 1])])
        let individualDeletes = machine.handle(.removedAll(.failure(RequestFailure(.noNode, failedOperation: 0))))
        #expect(individualDeletes == [.discard(nodes([5, 9])[0]), .discard(nodes([5, 9])[1])])
        _ = machine.handle(.removed(nodes([5, 9])[0]))
        let end = machine.handle(.removed(nodes([5, 9])[1]))
        #expect(end == [.reportExit(.released, queue: nil, nil), .end])
    }

    // MARK: Leaving

    @Test func releaseWithLostResponseDiscardsEachNode() {
        var (machine, _) = placed()
        #expect(machine.handle(.release) == [.removeAll(nodes([5, 9]), recording: [:], first: [0, 1])])
        #expect(machine.handle(.suspended) == [.reportExit(.released, queue: nil, nil)])
        #expect(
            machine.handle(.removedAll(.failure(Harness.unknown))) == [
                .discard(nodes([5, 9])[0]), .discard(nodes([5, 9])[1]),
            ])
        _ = machine.handle(.removed(nodes([5, 9])[0]))
        #expect(machine.handle(.removed(nodes([5, 9])[1])) == [.end])
    }

    @Test func oneUnavailableLockLeavesAllQueues() {
        let (machine, actions) = placed(ahead: [1], onlyIfAvailable: true)
        #expect(actions.contains(.removeAll(nodes([5, 9]), recording: [:], first: [0])))
        #expect(!actions.contains(where: isGrant))
        #expect(machine.exitReason == .unavailable && machine.exitQueue == 1)
    }

    @Test func timeoutReportsBlockingQueue() {
        var (machine, _) = placed(ahead: [1])
        _ = machine.handle(.giveUp(.timedOut))
        let actions = machine.handle(.removedAll(.success(())))
        #expect(
            actions == [.reportExit(.timedOut, queue: 1, QueueView.Ahead(count: 1, head: Harness.other(1))), .end])
    }

    // MARK: Stripes

    @Test func mismatchedStripeLayoutIsRejected() {
        let layout = StripeLayout(count: 64)
        for found in [StripeLayout(count: 32), StripeLayout(count: 64, hash: "crc-32"), nil] {
            var machine = Machine(count: 1, onlyIfAvailable: false, layout: layout)
            let actions = machine.handle(.enter(uuid: Self.uuid, isConnected: true))
            #expect(actions == [create(Self.uuid), .readLayout(step: 1), .list(step: 1)])
            _ = machine.handle(.created(.success(.init(names: [Harness.name(5)], czxid: 7))))
            _ = machine.handle(.listed(step: 1, queue: 0, .success([Harness.name(5)])))
            #expect(
                machine.handle(.layoutRead(step: 1, .success(found))) == [.removeAll(nodes([5]), recording: [:])])
            #expect(machine.exitReason == .stripeLayoutMismatch(expected: layout, found: found))
        }
    }
}
