import TestSupport
import Testing

@testable import ZooKeeper
@testable import ZooKeeperLocks

@Suite(.lightweight) struct MultiLockCostTests {
    /// The timer thread posts these events, and cannot cancel any holder in the meantime.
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
}
