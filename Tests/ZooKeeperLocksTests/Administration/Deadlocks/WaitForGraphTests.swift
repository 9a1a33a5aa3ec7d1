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
        try queue(path, permits: permits, members)
    }

    private func queue(_ path: String, permits: Int? = nil, _ members: [Member]) throws -> QueueSnapshot {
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

    /// Ways in which the number of cycles, or the number of waiters that depend on each other, can grow.
    enum Shape: CaseIterable {
        /// Independent pairs of tasks that take two locks in opposite orders.
        case pairs
        /// A chain of nested waits that ends at a running holder, and that unwinds against the order of the paths.
        case chain
        /// Readers of one lock, each in a cycle with a writer that waits for that lock.
        case readers
        /// The same with the holders of a semaphore.
        case permits
        /// One holder with many nested waits, each in a cycle of its own.
        case oneHolder
        /// The same behind a long chain of waiters that are only delayed by the cycles.
        case chainToOneHolder
    }

    /// Returns queues of the given shape, in which the number of contenders is proportional to `size`.
    private func queues(_ shape: Shape, size: Int) throws -> [QueueSnapshot] {
        let range = 1...size
        func number(_ group: Int, _ index: Int) -> Int { group * 10_000 + index }
        func path(_ prefix: String, _ index: Int) -> String { "/\(prefix)\(10_000 + index)" }
        func chain(endingInside last: Int) throws -> [QueueSnapshot] {
            try range.map { index in
                let holder = index == size ? last : number(5, index)
                return try queue(
                    path("a", index), Member(holder), Member(number(6, index), holding: [number(5, index - 1)]))
            }
        }
        // Each holder in these queues blocks a waiter that is nested inside `outer`.
        func spokes(inside outer: (Int) -> Int) throws -> [QueueSnapshot] {
            try range.map {
                try queue(path("c", $0), Member(number(2, $0)), Member(number(3, $0), holding: [outer($0)]))
            }
        }
        func hub(_ holders: [Member], waiting claim: Claim, permits: Int? = nil) throws -> [QueueSnapshot] {
            [
                try queue(
                    "/b", permits: permits,
                    holders + range.map { Member(number(4, $0), claim, holding: [number(2, $0)]) })
            ]
        }
        switch shape {
        case .pairs:
            return try spokes { number(1, $0) }
                + range.map {
                    try queue(path("b", $0), Member(number(1, $0)), Member(number(4, $0), holding: [number(2, $0)]))
                }
        case .chain: return try chain(endingInside: 1)
        case .readers:
            return try spokes { number(1, $0) } + hub(range.map { Member(number(1, $0), .read) }, waiting: .write)
        case .permits:
            return try spokes { number(1, $0) }
                + hub(range.map { Member(number(1, $0), .permits(1)) }, waiting: .permits(size), permits: size)
        case .oneHolder: return try spokes { _ in 1 } + hub([Member(1)], waiting: .exclusive)
        case .chainToOneHolder:
            return try chain(endingInside: 2) + spokes { _ in 1 }
                + hub([Member(1), Member(3, holding: [2])], waiting: .exclusive)
        }
    }

    @Test(arguments: Shape.allCases) func workGrowsInProportionToTheNumberOfContenders(shape: Shape) throws {
        func work(size: Int) throws -> Int {
            let search = CycleSearch(WaitForGraph(try queues(shape, size: size)))
            #expect(search.deadlocks.count == (shape == .chain ? 0 : size))
            return search.graph.work
        }
        let (small, large) = (try work(size: 25), try work(size: 200))
        #expect(small >= 25 && large <= 9 * small)
    }
}
