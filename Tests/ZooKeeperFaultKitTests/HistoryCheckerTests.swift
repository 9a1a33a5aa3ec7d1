import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

@testable import ZooKeeperFaultKit

/// For each rule, checks a history that violates only that rule.
@Suite struct HistoryCheckerTests {
    typealias Violation = HistoryVerdict.Violation

    private func stuck(_ verdict: HistoryVerdict) -> [LockHistory.Contender] {
        verdict.violations.compactMap { if case .stuckWaiter(let contender, _) = $0 { contender } else { nil } }
    }

    private func token(_ number: Int64) -> FencingToken { FencingToken(rawValue: number) }

    // MARK: Valid histories

    @Test func `A valid history has no violations`() throws {
        let verdict = try verdict {
            try $0.enters("a", 10, at: 0)
            $0.granted("a", 10, at: 1, until: 100)
            $0.record(50, .renewed("a", validUntil: $0.at(150)))
            try $0.enters("b", 11, at: 5)
            // This contender stops waiting.
            try $0.enters("c", 12, at: 6)
            try $0.deleted("c", at: 60)
            $0.record(61, .gaveUp("c"))
            try $0.enters("d", 13, at: 7)
            $0.write(10, accepted: true, at: 55)
            try $0.releases("a", at: 120)
            $0.granted("b", 11, at: 121, until: 221)
            $0.write(11, accepted: true, at: 122)
            $0.write(10, accepted: false, at: 123)
            $0.write(11, accepted: true, at: 124)
            // The holder is partitioned, and its body is cancelled in time.
            $0.record(190, .cancelled("b"))
            $0.record(200, .bodyEnded("b"))
            $0.record(201, .lost("b"))
            try $0.deleted("b", at: 300)
            $0.granted("d", 13, at: 301, until: 401)
            try $0.releases("d", at: 310)
        }
        #expect(verdict.violations == [])
        #expect(verdict.isClean)
        #expect(verdict.grants == 3)
        #expect(verdict.margins == [.init("b", .milliseconds(100))])
    }

    @Test func `An empty history is clean`() {
        let verdict = HistoryChecker().verdict(on: LockHistory())
        #expect(verdict == HistoryVerdict())
        #expect(verdict.isClean)
        #expect(verdict.smallestMargin == nil && verdict.medianMargin == nil)
    }

    @Test func `A lease that ends exactly when the next begins does not overlap it`() throws {
        let verdict = try verdict {
            try $0.enters("a", 10, at: 0)
            $0.granted("a", 10, at: 1, until: 100)
            try $0.enters("b", 11, at: 2)
            // The holder's process is paused and records nothing until much later.
            try $0.deleted("a", at: 100)
            $0.granted("b", 11, at: 100, until: 200)
            try $0.releases("b", at: 110)
            $0.record(500, .cancelled("a"))
            $0.record(501, .bodyEnded("a"))
        }
        // The late cancellation is a separate violation.
        #expect(verdict.violations == [.lateCancellation("a", by: .milliseconds(400))])
        #expect(verdict.margins == [.init("a", .milliseconds(-401))])
    }

    @Test func `A crashed holder does not overlap the next holder`() throws {
        let verdict = try verdict {
            try $0.enters("a", 10, at: 0)
            $0.granted("a", 10, at: 1, until: 1000)
            try $0.enters("b", 11, at: 2)
            $0.record(50, .crashed("a"))
            try $0.deleted("a", at: 300)
            $0.granted("b", 11, at: 301, until: 400)
            try $0.releases("b", at: 350)
        }
        #expect(verdict.violations == [])
    }

    @Test func `Expired and crashed waiters do not cause FIFO violations`() throws {
        let verdict = try verdict {
            try $0.enters("a", 10, at: 0)
            $0.granted("a", 10, at: 1)
            try $0.enters("b", 11, at: 2)
            $0.record(2, .asked("crashing"))
            $0.record(3, .entered("crashing", node: try $0.node("crashing"), czxid: 12))
            try $0.enters("c", 13, at: 4)
            // The session of b expires some time before this.
            try $0.releases("a", at: 20)
            $0.record(30, .crashed("crashing"))
            $0.granted("c", 13, at: 40)
            try $0.deleted("b", at: 41)
            $0.record(50, .entered("b", node: try NodePath("/lock/b-again"), czxid: 14))
            try $0.releases("c", at: 60)
            $0.granted("b", 14, at: 61)
            $0.record(70, .bodyEnded("b"))
        }
        #expect(verdict.violations == [])
    }

    @Test func `A queue entry that is reported twice counts once`() throws {
        let verdict = try verdict {
            try $0.enters("a", 10, at: 0)
            try $0.enters("b", 11, at: 2)
            // The entry is reported again after a connection loss.
            $0.record(10, .entered("a", node: try $0.node("a"), czxid: 10))
            $0.granted("a", 10, at: 20)
            $0.record(30, .bodyEnded("a"))
            $0.granted("b", 11, at: 40)
            try $0.releases("b", at: 50)
            // The deletion is observed late at the leader.
            try $0.deleted("a", at: 200)
        }
        #expect(verdict.violations == [])
    }

    @Test func `A contender that rejoins the queue loses its earlier position`() throws {
        let verdict = try verdict {
            try $0.enters("a", 10, at: 0)
            try $0.enters("b", 11, at: 2)
            $0.record(10, .entered("a", node: try NodePath("/lock/a-again"), czxid: 12))
            $0.granted("b", 11, at: 11)
            try $0.releases("b", at: 20)
            $0.granted("a", 12, at: 21)
            $0.record(30, .bodyEnded("a"))
            // The deletion is observed late at the leader.
            try $0.deleted("a", at: 200)
        }
        #expect(verdict.violations == [])
    }

    // MARK: Individual rules

    @Test func `Tokens that do not increase are reported`() throws {
        let verdict = try verdict {
            // No contender waits for another; only the tokens are wrong.
            try $0.enters("a", 10, at: 0)
            $0.granted("a", 10, at: 1)
            try $0.releases("a", at: 2)
            try $0.enters("b", 9, at: 10)
            $0.granted("b", 9, at: 11)
            try $0.releases("b", at: 12)
            try $0.enters("c", 10, at: 20)
            $0.granted("c", 10, at: 21)
            try $0.releases("c", at: 22)
        }
        // According to its token, b was ahead of a.
        #expect(
            verdict.violations.filter { $0.rule == .tokenOrder }
                == [
                    .tokenOrder("b", token: token(9), after: token(10)),
                    .tokenOrder("c", token: token(10), after: token(10)),
                ])
        #expect(verdict.violations.filter { $0.rule != .tokenOrder } == [.fifo("a", overtaking: "b")])
    }

    @Test func `A duplicate token is reported`() {
        let verdict = verdict {
            $0.granted("a", 10, at: 1)
            $0.record(2, .released("a"))
            $0.granted("b", 10, at: 3)
            $0.record(4, .released("b"))
        }
        #expect(verdict.violations == [.tokenOrder("b", token: token(10), after: token(10))])
    }

    @Test func `Overtaking a waiter that later stops waiting is reported`() throws {
        let verdict = try verdict {
            try $0.enters("a", 10, at: 0)
            try $0.enters("b", 11, at: 1)
            $0.granted("b", 11, at: 20)
            try $0.releases("b", at: 30)
            try $0.deleted("a", at: 200)
            $0.record(201, .gaveUp("a"))
        }
        #expect(verdict.violations == [.fifo("b", overtaking: "a")])
    }

    @Test func `The FIFO check allows for observation lag`() throws {
        func scenario(_ scenario: inout LockHistoryBuilder) throws {
            try scenario.enters("a", 10, at: 0)
            try scenario.enters("b", 11, at: 1)
            scenario.granted("b", 11, at: 20)
            try scenario.releases("b", at: 100)
            try scenario.deleted("a", at: 60)
            scenario.record(61, .gaveUp("a"))
        }
        #expect(try verdict(scenario).violations == [])
        var checker = HistoryChecker()
        checker.observationLag = .milliseconds(10)
        #expect(try verdict(by: checker, scenario).violations == [.fifo("b", overtaking: "a")])
    }

    @Test func `Every contender that overtakes is reported`() throws {
        let verdict = try verdict {
            try $0.enters("a", 10, at: 0)
            try $0.enters("b", 11, at: 1)
            try $0.enters("c", 12, at: 2)
            $0.granted("b", 11, at: 20)
            try $0.releases("b", at: 30)
            $0.granted("c", 12, at: 31)
            try $0.releases("c", at: 40)
            $0.granted("a", 10, at: 41)
            try $0.releases("a", at: 50)
        }
        #expect(
            verdict.violations == [
                .tokenOrder("a", token: token(10), after: token(12)),
                .fifo("b", overtaking: "a"), .fifo("c", overtaking: "a"),
            ])
    }

    @Test func `Two simultaneously valid leases are reported`() throws {
        let verdict = try verdict {
            try $0.enters("a", 10, at: 0)
            $0.granted("a", 10, at: 1, until: 100)
            try $0.enters("b", 11, at: 2)
            $0.granted("b", 11, at: 90, until: 200)
            $0.record(95, .cancelled("a"))
            try $0.releases("a", at: 98)
            try $0.releases("b", at: 150)
        }
        #expect(verdict.violations == [.overlap("a", "b", for: .milliseconds(8))])
    }

    @Test func `A hold with no recorded end overlaps the next`() throws {
        let verdict = try verdict {
            try $0.enters("a", 10, at: 0)
            $0.granted("a", 10, at: 1)
            try $0.enters("b", 11, at: 2)
            $0.granted("b", 11, at: 90)
            try $0.releases("b", at: 150)
        }
        #expect(verdict.violations == [.overlap("a", "b", for: .milliseconds(60))])
    }

    @Test func `A lease renewed after expiry is a late cancellation but not an overlap`() {
        let verdict = verdict {
            $0.granted("a", 10, at: 0, until: 100)
            $0.granted("b", 11, at: 110, until: 150)
            $0.record(120, .bodyEnded("b"))
            $0.record(130, .renewed("a", validUntil: $0.at(200)))
            $0.record(140, .bodyEnded("a"))
        }
        #expect(verdict.violations == [.lateCancellation("a", by: .milliseconds(40))])
    }

    @Test func `Shared holds overlap only when they exceed the permit count`() {
        func scenario(_ permits: Int) -> (inout LockHistoryBuilder) -> Void {
            { scenario in
                scenario.granted(.init("a", permits: 2), 10, at: 0, until: 100)
                scenario.granted("b", 11, at: 10, until: 100)
                scenario.granted(.init("c", permits: permits), 12, at: 50, until: 90)
                for name in ["a", "b"] { scenario.record(60, .bodyEnded(.init(name, permits: name == "a" ? 2 : 1))) }
                scenario.record(70, .bodyEnded(.init("c", permits: permits)))
            }
        }
        var checker = HistoryChecker()
        checker.permits = 4
        #expect(verdict(by: checker, scenario(1)).isClean)
        #expect(
            verdict(by: checker, scenario(2)).violations == [
                .overlap(.init("a", permits: 2), .init("c", permits: 2), for: .milliseconds(10)),
                .overlap("b", .init("c", permits: 2), for: .milliseconds(10)),
            ])
    }

    @Test func `Acquires that never finish or take too long are reported`() throws {
        func scenario(_ scenario: inout LockHistoryBuilder) throws {
            // This contender requests the lock but never appears in the queue.
            scenario.record(0, .asked("a"))
            try scenario.enters("b", 11, at: 5)
            scenario.granted("b", 11, at: 90)
            try scenario.releases("b", at: 100)
            scenario.record(110, .asked("late"))
        }
        let all = try verdict(scenario)
        #expect(all.violations.map(\.rule) == [.stuckWaiter, .stuckWaiter])
        #expect(stuck(all) == ["a", "late"])
        var checker = HistoryChecker()
        checker.patience = .milliseconds(50)
        let withTimeLimit = try verdict(by: checker, scenario)
        #expect(withTimeLimit.violations.map(\.rule) == [.stuckWaiter, .stuckWaiter])
        #expect(stuck(withTimeLimit) == ["a", "b"])
    }

    @Test func `An orphaned znode is reported`() throws {
        let verdict = try verdict {
            try $0.enters("a", 10, at: 0)
            $0.granted("a", 10, at: 1)
            $0.record(5, .bodyEnded("a"))
            // No contender knows about this znode, because the reply to its create was lost.
            $0.record(6, .nodeCreated(try $0.node("nobody's")))
            // This znode is still in use.
            try $0.enters("b", 11, at: 7)
            $0.granted("b", 11, at: 8)
        }
        let nodes = try [NodePath("/lock/a"), NodePath("/lock/nobody's")]
        #expect(verdict.violations == nodes.map { .orphanNode($0) })
    }

    @Test func `Accepted stale writes and rejected fresh writes are reported`() {
        let stale = verdict {
            $0.write(10, accepted: true, at: 0)
            $0.write(11, accepted: true, at: 1)
            $0.write(10, accepted: true, at: 2)
            $0.write(10, accepted: false, at: 3)
        }
        #expect(stale.violations == [.staleWrite(token: token(10), after: token(11))])
        let fresh = verdict {
            $0.write(10, accepted: true, at: 0)
            $0.write(10, accepted: false, at: 1)
            $0.write(11, accepted: false, at: 2)
        }
        #expect(fresh.violations == [.freshWrite(token: token(10)), .freshWrite(token: token(11))])
    }

    @Test func `A holder that is not stopped before its deadline is reported`() throws {
        let late = try verdict {
            try $0.enters("a", 10, at: 0)
            $0.granted("a", 10, at: 1, until: 100)
            $0.record(130, .cancelled("a"))
            try $0.releases("a", at: 140)
        }
        #expect(late.violations == [.lateCancellation("a", by: .milliseconds(30))])
        // A holder whose deadline lies after the end of the history may still be stopped in time.
        let open = verdict { $0.granted("a", 10, at: 1, until: 100) }
        #expect(open.violations == [])
        let never = verdict {
            $0.granted("a", 10, at: 1, until: 100)
            $0.write(10, accepted: true, at: 101)
        }
        #expect(never.violations == [.lateCancellation("a", by: nil)])
        let just = verdict {
            $0.granted("a", 10, at: 1, until: 100)
            $0.record(100, .cancelled("a"))
            // The body may ignore the cancellation, but the lease still expires.
            $0.record(400, .bodyEnded("a"))
        }
        #expect(just.violations == [])
    }

    @Test func `A lease that stays valid after its znode is deleted is reported`() throws {
        let verdict = try verdict {
            try $0.enters("a", 10, at: 0)
            $0.granted("a", 10, at: 1, until: 100)
            try $0.deleted("a", at: 70)
            $0.record(80, .cancelled("a"))
            $0.record(90, .bodyEnded("a"))
        }
        #expect(verdict.violations == [.heldAfterDeletion("a", for: .milliseconds(20))])
        #expect(verdict.margins == [.init("a", .milliseconds(-20))])
    }

    @Test(arguments: HistoryVerdict.Rule.allCases)
    func `An omitted rule is not checked`(rule: HistoryVerdict.Rule) throws {
        func scenario(_ scenario: inout LockHistoryBuilder) throws {
            try scenario.enters("a", 10, at: 0)
            try scenario.enters("b", 9, at: 0)
            scenario.granted("a", 10, at: 1, until: 20)
            scenario.granted("b", 9, at: 2, until: 10)
            try scenario.deleted("b", at: 5)
            scenario.record(15, .bodyEnded("b"))
            scenario.record(16, .asked("c"))
            scenario.write(10, accepted: true, at: 17)
            scenario.write(9, accepted: true, at: 18)
            scenario.write(11, accepted: false, at: 19)
            scenario.record(19, .nodeCreated(try scenario.node("nobody's")))
        }
        let all = Set(try verdict(scenario).violations.map(\.rule))
        #expect(all == Set(HistoryVerdict.Rule.allCases))
        var checker = HistoryChecker()
        checker.rules.remove(rule)
        #expect(Set(try verdict(by: checker, scenario).violations.map(\.rule)) == all.subtracting([rule]))
    }
}
