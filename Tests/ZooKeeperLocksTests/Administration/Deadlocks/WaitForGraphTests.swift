import Testing
import ZooKeeper

@testable import ZooKeeperLocks

@Suite struct WaitForGraphTests {
    /// A contender whose number serves as its UUID and its token.
    private struct Member {
        var number: Int
        var claim: Claim
        var holding: [Int]

        init(_ number: Int, _ claim: Claim = .exclusive, holding: [Int] = []) {
            (self.number, self.claim, self.holding) = (number, claim, holding)
        }

        var name: String {
            let uuid = "\(10_000_000 + number)-1111-2222-3333-444455556666"
            return ContenderName.prefix(uuid: uuid, claim: claim, naming: .curator) + "0000000001"
        }
    }

    private func queue(_ path: String, permits: Int? = nil, _ members: Member...) throws -> QueueSnapshot {
        let path = try NodePath(path)
        let entries = try members.map { member in
            var owner = Owner(host: "host", pid: 1, entered: 0)
            // The listed paths are those of a client with another chroot.
            owner.holding = try member.holding.map { try NodePath("/chroot/lock/" + Member($0).name) }
            let stat = Stat(czxid: Int64(member.number), ctime: 0, version: 0, ephemeralOwner: 5)
            let name = try #require(ContenderName(member.name))
            return QueueEntry(name, at: try path.appending(member.name), stat, data: owner.data)
        }
        return QueueSnapshot(path: path, entries: entries, permits: permits)
    }

    /// Describes each cycle as its sorted steps, followed by its victim.
    private func cycles(_ queues: QueueSnapshot...) -> [String] {
        WaitForGraph.deadlocks(in: queues).map { deadlock in
            let steps = deadlock.waits.map { "\($0.waiter.fencingToken)>\($0.blocker.fencingToken)" }
            return steps.sorted().joined(separator: " ") + " break \(deadlock.victim.fencingToken)"
        }
    }

    @Test func oppositeOrderIsACycleWithoutItsBystanders() throws {
        let a = try queue("/a", Member(1), Member(5, holding: [3]), Member(6, holding: [2]))
        let b = try queue("/b", Member(2), Member(7, holding: [1]))
        let c = try queue("/c", Member(3), Member(4))
        #expect(cycles(a, b, c) == ["6>1 7>2 break 2"])
    }

    @Test func chainThatEndsAtARunningHolderIsNotACycle() throws {
        let a = try queue("/a", Member(1), Member(4))
        let b = try queue("/b", Member(2), Member(3, holding: [1]))
        #expect(cycles(a, b).isEmpty)
    }

    @Test func separateCyclesAreAllReported() throws {
        let a = try queue("/a", Member(1), Member(3, holding: [2]))
        let b = try queue("/b", Member(2), Member(4, holding: [1]))
        let c = try queue("/c", Member(5), Member(6, holding: [5]))
        #expect(cycles(a, b, c) == ["3>1 4>2 break 2", "6>5 break 5"])
    }

    @Test func readerIsBlockedOnlyIfAWriterIsAhead() throws {
        let b = try queue("/b", Member(2), Member(5, holding: [1]))
        let (holder, reader) = (Member(1, .read), Member(4, .read, holding: [2]))
        #expect(cycles(try queue("/a", holder, reader, Member(6, .write)), b).isEmpty)
        #expect(cycles(try queue("/a", holder, Member(3, .write), reader), b) == ["3>1 4>3 5>2 break 2"])
    }

    @Test func semaphoreIsDeadlockedOnlyIfTheOtherHoldersCannotFreeEnough() throws {
        let lock = try queue("/lock", Member(3), Member(5, holding: [2]))
        func semaphore(of permits: Int?, requesting count: Int) throws -> QueueSnapshot {
            try queue(
                "/permits", permits: permits, Member(1, .permits(1)), Member(2, .permits(1)),
                Member(4, .permits(count), holding: [3]))
        }
        #expect(cycles(lock, try semaphore(of: 2, requesting: 1)).isEmpty)
        #expect(cycles(lock, try semaphore(of: 2, requesting: 2)) == ["4>2 5>3 break 3"])
        #expect(cycles(lock, try semaphore(of: nil, requesting: 2)).isEmpty)
    }

    @Test func waitingMultiLockBlocksTheQueuesThatItLeads() throws {
        let a = try queue("/a", Member(1), Member(2))
        let b = try queue("/b", Member(2), Member(3, holding: [1]))
        #expect(cycles(a, b) == ["2>1 3>2 break 1"])
    }

    @Test func cycleIsConfirmedOnlyIfItsContendersAreInBothReads() throws {
        let a = try queue("/a", Member(1), Member(3, holding: [2]))
        let b = try queue("/b", Member(2), Member(4, holding: [1]))
        let longer = try queue("/b", Member(2), Member(4, holding: [1]), Member(5))
        let replaced = try queue("/b", Member(2), Member(6, holding: [1]))
        #expect(WaitForGraph.deadlocks(in: [a, b], confirmedBy: [a, longer]).count == 1)
        #expect(cycles(a, replaced).count == 1)
        #expect(WaitForGraph.deadlocks(in: [a, b], confirmedBy: [a, replaced]).isEmpty)
    }
}
