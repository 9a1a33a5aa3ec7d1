import TestSupport
import Testing

@testable import ZooKeeper
@testable import ZooKeeperLocks

@Suite(.lightweight) struct MultiLockCostTests {
    @Test func eventForEachQueueOfAHolderHasLinearCost() {
        expectLinearCost(upTo: 2_000) { count in
            var machine = MultiLockMachine(count: count, onlyIfAvailable: false)
            let uuid = RandomUUID.next()
            let names = Array(repeating: ContenderName.prefix(uuid: uuid) + "0000000000", count: count)
            _ = machine.handle(.enter(uuid: uuid, isConnected: true, expectsEmptyQueue: true))
            _ = machine.handle(.created(.success(.init(names: names, czxid: 1)), isFirst: true))
            let subscriptions = machine.subscriptions
            let changes = (0..<count).count { queue in
                _ = machine.handle(.inQueue(queue, .holdBecameLong))
                return machine.subscriptions != subscriptions
            }
            #expect(machine.isHeld && changes == 0)
        }
    }

    private static let uuid = RandomUUID.next()
    private static let holder = ContenderName.prefix(uuid: RandomUUID.next()) + "0000000000"
    private static let own = ContenderName.prefix(uuid: uuid) + "0000000001"

    /// Passes one event for each queue to the machine, and reads after each what its driver reads.
    private func send(
        to machine: inout MultiLockMachine, _ event: (_ queue: Int, _ step: Int) -> MultiLockMachine.Event
    ) {
        for queue in 0..<machine.count {
            _ = machine.handle(event(queue, machine.step))
            _ = (machine.subscriptions, machine.hasWaited)
        }
    }

    @Test(.cpuBound) func enteringWaitingAndBeingGrantedHaveLinearCost() {
        expectLinearCost(upTo: 4_000) { count in
            var machine = MultiLockMachine(count: count, onlyIfAvailable: false)
            _ = machine.handle(.enter(uuid: Self.uuid, isConnected: true))
            _ = machine.handle(.created(.success(.init(names: Array(repeating: Self.own, count: count), czxid: 1))))
            send(to: &machine) { .listed(step: $1, queue: $0, .success([Self.holder, Self.own])) }
            for name in [Self.holder, Self.own] {
                send(to: &machine) { queue, _ in .inQueue(queue, .watched(name, .success(()))) }
            }
            #expect(machine.hasWaited && machine.heartbeatNodes == [Self.own])
            send(to: &machine) { queue, _ in .inQueue(queue, .changed(Self.holder, .deleted)) }
            #expect(machine.isHeld)
        }
    }

    @Test(.cpuBound) func creatingMissingPathsHasLinearCost() {
        expectLinearCost(upTo: 4_000) { count in
            var machine = MultiLockMachine(count: count, onlyIfAvailable: false)
            _ = machine.handle(.enter(uuid: Self.uuid, isConnected: true))
            _ = machine.handle(.created(.failure(RequestFailure(.noNode))))
            send(to: &machine) { .listed(step: $1, queue: $0, .failure(RequestFailure(.noNode))) }
            send(to: &machine) { .parentCreated(step: $1, queue: $0, .success(())) }
            #expect(machine.parentAttempts == 1)
        }
    }
}
