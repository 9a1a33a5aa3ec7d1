import Testing
import ZooKeeper

@testable import ZooKeeperLocks

@Suite struct TurnMachineTests {
    private typealias Machine = TurnMachine<String>

    /// Returns a machine that holds the lock through znode 1, after the tasks in `line` have requested turns.
    private static func held(
        _ maxConsecutive: Int = 3, linger: Duration = .zero, firstTurn: UInt32 = 1, hasWaited: Bool = false,
        line: [String] = ["a"]
    ) -> TurnMachine<String> {
        var machine = Machine(maxConsecutive: maxConsecutive, linger: linger, firstTurn: firstTurn)
        for waiter in line { _ = machine.request(waiter) }
        machine.granted(1, czxid: 100, hasWaited: hasWaited)
        return machine
    }

    private static func turn(_ number: UInt32, node: Int = 1, czxid: Int64 = 100) -> TurnMachine<String>.Turn {
        .init(node: node, token: FencingToken(rawValue: czxid, turn: number))
    }

    @Test func waitersTakeTurnsInOrder() {
        var machine = Machine(maxConsecutive: 3, linger: .zero)
        #expect(machine.take() == nil)
        #expect(machine.request("a") == .waits(ticket: 0, ahead: 0))
        #expect(machine.actionLog == ["enter 1"])
        #expect(machine.request("b") == .waits(ticket: 1, ahead: 1))
        #expect(machine.request("c", mayWait: false) == .rejected(ahead: 2))
        #expect(machine.actionLog == [])
        machine.granted(1, czxid: 100, hasWaited: false)
        #expect(machine.actionLog == ["look 1", "grant a 0000000000000064.00000001"])
        #expect(machine.request("d", mayWait: false) == .rejected(ahead: 2))
        machine.ended(Self.turn(1), at: .zero)
        #expect(machine.actionLog == ["grant b 0000000000000064.00000002"])
        machine.ended(Self.turn(2), at: .zero)
        #expect(machine.actionLog == ["give back 1"])
        #expect(machine.node == .none)
    }

    @Test func turnsBeforeListingCountTowardsLimit() {
        var machine = Self.held(2, line: ["a", "b", "c"])
        #expect(machine.actionLog == ["enter 1", "look 1", "grant a 0000000000000064.00000001"])
        machine.ended(Self.turn(1), at: .zero)
        _ = machine.takeActions()
        machine.ended(Self.turn(2), at: .zero)
        // No further turn is granted until the listing arrives.
        #expect(machine.actionLog == [])
        var alone = machine
        alone.foundNoContenders(1)
        #expect(alone.actionLog == ["grant c 0000000000000064.00000003"])
        machine.foundContenders(1)
        // The new znode is created before the old one is deleted, so the process never leaves the queue.
        #expect(machine.actionLog == ["enter 2", "give back 1"])
    }

    @Test func turnsAreCountedFromArrivalOfNewContender() {
        var machine = Self.held(2, line: ["a", "b", "c", "d", "e"])
        machine.foundNoContenders(1)
        for turn in 1...3 { machine.ended(Self.turn(UInt32(turn)), at: .zero) }
        _ = machine.takeActions()
        machine.foundContenders(1)
        #expect(machine.actionLog == [])
        // The fourth turn is the first that counts towards the limit.
        machine.ended(Self.turn(4), at: .zero)
        #expect(machine.actionLog == ["grant e 0000000000000064.00000005"])
        _ = machine.request("f")
        machine.ended(Self.turn(5), at: .zero)
        #expect(machine.actionLog == ["enter 2", "give back 1"])
    }

    @Test func processThatWaitedCountsAllTurns() {
        var machine = Self.held(2, hasWaited: true, line: ["a", "b", "c"])
        machine.ended(Self.turn(1), at: .zero)
        machine.ended(Self.turn(2), at: .zero)
        #expect(
            machine.actionLog == [
                "enter 1", "grant a 0000000000000064.00000001", "grant b 0000000000000064.00000002", "enter 2",
                "give back 1",
            ])
    }

    @Test func lingeringNodeIsReusedAndEventuallyReleased() {
        var machine = Self.held(linger: .seconds(10))
        machine.ended(Self.turn(1), at: .seconds(1))
        #expect(machine.actionLog == ["enter 1", "grant a 0000000000000064.00000001", "look 1", "wake 11.0 seconds"])
        machine.foundNoContenders(1)
        #expect(machine.take() == Self.turn(2))
        #expect(machine.take() == nil)
        machine.woken(at: .seconds(11))
        machine.ended(Self.turn(2), at: .seconds(12))
        #expect(machine.actionLog == ["wake 22.0 seconds"])
        #expect(machine.take() == Self.turn(3))
        machine.ended(Self.turn(3), at: .seconds(15))
        machine.woken(at: .seconds(22))
        // The linger time has not yet passed since the last turn.
        #expect(machine.actionLog == ["wake 25.0 seconds"])
        machine.woken(at: .seconds(25))
        #expect(machine.actionLog == ["give back 1"])
    }

    @Test func lingeringNodeIsReleasedWhenContenderArrives() {
        var machine = Self.held(linger: .seconds(10))
        machine.ended(Self.turn(1), at: .zero)
        machine.foundNoContenders(1)
        _ = machine.takeActions()
        machine.foundContenders(1)
        #expect(machine.actionLog == ["give back 1"])
        // Stale events are ignored.
        machine.foundContenders(1)
        machine.woken(at: .seconds(10))
        #expect(machine.actionLog == [])
    }

    @Test func lostNodeGrantsNoMoreTurns() {
        var machine = Self.held(line: ["a", "b"])
        _ = machine.takeActions()
        machine.lost(1, .sessionExpired)
        #expect(machine.actionLog == ["lose 1", "enter 2"])
        #expect(machine.take() == nil)
        machine.ended(Self.turn(1), at: .zero)
        // The lost znode may still exist and block other contenders, so it is released.
        #expect(machine.actionLog == ["give back 1"])
        machine.granted(2, czxid: 200, hasWaited: false)
        #expect(machine.actionLog == ["grant b 00000000000000c8.00000001"])
    }

    @Test func lastWaiterToLeaveWithdrawsQueueEntry() {
        var machine = Machine(maxConsecutive: 3, linger: .zero)
        for waiter in ["a", "b", "c"] { _ = machine.request(waiter) }
        _ = machine.takeActions()
        #expect(machine.leave(1, at: .zero).ahead == 1)
        #expect(machine.leave(1, at: .zero).isTooLate)
        #expect(machine.leave(0, at: .zero).ahead == 0)
        #expect(machine.actionLog == [])
        #expect(machine.leave(2, at: .zero).withdraws)
        #expect(machine.actionLog == ["withdraw 1 c"])
        // The entry was granted despite the withdrawal.
        machine.granted(1, czxid: 100, hasWaited: false)
        #expect(machine.actionLog == ["give back 1"])
        machine.entryFailed(1)
        #expect(machine.actionLog == [])
    }

    @Test func failedTryAcquireRequeuesRemainingWaiters() {
        var machine = Machine(maxConsecutive: 3, linger: .zero)
        #expect(machine.request("a", mayWait: false) == .waits(ticket: 0, ahead: 0))
        #expect(machine.actionLog == ["try 1"])
        _ = machine.request("b")
        machine.entryFailed(1)
        #expect(machine.actionLog == ["fail a", "enter 2"])
        machine.entryFailed(2)
        #expect(machine.actionLog == ["fail b"])
    }

    /// The znode is idle, and the process may keep it if there are no other contenders.
    @Test func tryAcquireWaitsForPendingQueueListing() {
        var machine = Self.held(1, linger: .seconds(10))
        machine.ended(Self.turn(1), at: .zero)
        _ = machine.takeActions()
        #expect(machine.request("b", mayWait: false) == .waits(ticket: 1, ahead: 0))
        #expect(machine.request("c", mayWait: false) == .rejected(ahead: 1))
        _ = machine.request("d")
        var (alone, lost, left, unlisted) = (machine, machine, machine, machine)
        unlisted.listingFailed(1)
        #expect(unlisted.actionLog == ["give back 1", "try 2"])
        alone.foundNoContenders(1)
        #expect(alone.actionLog == ["grant b 0000000000000064.00000002"])
        machine.foundContenders(1)
        #expect(machine.actionLog == ["refuse b", "enter 2", "give back 1"])
        lost.lost(1, .sessionExpired)
        #expect(lost.actionLog == ["give back 1", "try 2"])
        lost.entryFailed(2)
        #expect(lost.actionLog == ["fail b", "enter 3"])
        #expect(left.leave(1, at: .zero).ahead == 0)
        left.lost(1, .sessionExpired)
        #expect(left.actionLog == ["give back 1", "enter 2"])
    }

    @Test func revocationReleasesNodeAfterCurrentTurn() {
        var machine = Self.held(100, linger: .seconds(1), line: ["a", "b"])
        machine.foundNoContenders(1)
        _ = machine.takeActions()
        machine.revoked(1)
        machine.ended(Self.turn(1), at: .zero)
        #expect(machine.actionLog == ["enter 2", "give back 1"])
    }

    @Test func exhaustedTurnCounterRequiresNewNode() {
        var machine = Self.held(100, firstTurn: .max - 1, line: ["a", "b", "c"])
        machine.foundNoContenders(1)
        machine.ended(Self.turn(.max - 1), at: .zero)
        _ = machine.takeActions()
        machine.ended(Self.turn(.max), at: .zero)
        #expect(machine.actionLog == ["enter 2", "give back 1"])
    }

    @Test func waiterQueueKeepsOrderAfterRemovals() {
        var line = WaiterQueue<Int>()
        var expected: [Int] = []
        for number in 0..<500 {
            #expect(line.append(number) == UInt64(number))
            expected.append(number)
            if number % 3 == 0 { #expect(line.popFirst() == expected.removeFirst()) }
            if number % 7 == 0, let index = expected.indices.dropFirst(expected.count / 2).first {
                let removed = line.remove(UInt64(expected[index]))
                #expect(removed?.waiter == expected[index] && removed?.ahead == index)
                #expect(line.remove(UInt64(expected.remove(at: index))) == nil)
            }
            #expect(line.count == expected.count && line.isEmpty == expected.isEmpty)
        }
        #expect(line.waiting == expected)
        #expect(line.removeAll() == expected)
        #expect(line.popFirst() == nil)
    }
}

extension TurnMachine<String> {
    /// The pending actions as strings, for easy comparison.
    fileprivate var actionLog: [String] {
        mutating get {
            takeActions().map { action in
                switch action {
                case .grant(let waiter, let turn): "grant \(waiter) \(turn.token)"
                case .lose(let turn, _): "lose \(turn.node)"
                case .enter(let node, let onlyIfAvailable): "\(onlyIfAvailable ? "try" : "enter") \(node)"
                case .withdraw(let node, let waiter): "withdraw \(node) \(waiter)"
                case .release(let node): "give back \(node)"
                case .fail(let waiters, _): "fail \(waiters.joined(separator: " "))"
                case .reject(let waiter): "refuse \(waiter)"
                case .listQueue(let node): "look \(node)"
                case .wake(let due): "wake \(due)"
                }
            }
        }
    }
}

extension TurnMachine<String>.LeaveResult {
    fileprivate var ahead: Int? { if case .left(_, let ahead) = self { ahead } else { nil } }
    fileprivate var withdraws: Bool { if case .withdraws = self { true } else { false } }
    fileprivate var isTooLate: Bool { if case .tooLate = self { true } else { false } }
}
