import TestSupport
import Testing
import ZooKeeperTestKit

@testable import ZooKeeper
@testable import ZooKeeperLocks

@Suite(.lightweight) struct PathRenewalTests {
    private static let ages: [Int32] = [1 << 30, .max]

    private let ensemble = InterceptedEnsemble()
    private let path = NodePath(unchecked: "/locks/a")
    private let lines = Recorder<String>()

    private func withPath(
        aged age: Int32, data: [UInt8] = ParentData.empty,
        _ body: (ZooKeeperClient, InterceptedEnsemble.Interceptor) async throws -> Void
    ) async throws {
        try await ensemble.with(MemoryEnsemble.testConfiguration.logging(to: lines)) { client, interceptor in
            try await client.create("/locks")
            try await client.create(path, data: data)
            await ensemble.age(path, to: age)
            try await body(client, interceptor)
        }
    }

    @Test(
        arguments: ["lock", "turns", "key", "read-write", "permit", "multi-lock"],
        [(1 << 30) - 5, .max - 5, .max] as [Int32])
    func recipeKeepsWorkingWhileItsPathIsRenewed(recipe: String, age: Int32) async throws {
        try await withPath(aged: age, data: recipe == "permit" ? ParentData.semaphore(2) : ParentData.empty) {
            client, _ in
            let (holders, tokens) = (Counter(), Recorder<FencingToken>())

            @Sendable func acquire(isWriter: Bool) async throws -> Lease {
                switch recipe {
                case "turns":
                    try await client.lock(path, options: .init(fairness: .perProcess(maxConsecutive: 1))).acquire()
                case "key": try await client.keyedLock("/locks").acquire("a")
                case "read-write" where !isWriter: try await client.readWriteLock(path).readLock.acquire()
                case "read-write": try await client.readWriteLock(path).writeLock.acquire()
                case "permit": try await client.semaphore(path, permits: 2).acquire()
                case "multi-lock": try await client.multiLock(["/locks/0", "/locks/a"]).acquire()
                default: try await client.lock(path).acquire()
                }
            }
            try await withThrowingDiscardingTaskGroup { group in
                for task in 0..<4 {
                    let weight = recipe == "permit" ? 2 : recipe == "read-write" && task > 0 ? 1 : 4
                    group.addTask {
                        var isRenewed = false
                        while !isRenewed {
                            let lease = try await acquire(isWriter: task == 0)
                            #expect(holders.add(weight) <= 4)
                            if weight == 4 { tokens.append(lease.fencingToken) }
                            try await lease.proveHeld()
                            let number = try #require(SequenceNumber(ofName: lease.nodes.last?.nameString ?? ""))
                            #expect(!number.mayRepeat)
                            isRenewed = number.rawValue < 1 << 20
                            holders.add(-weight)
                            await lease.release()
                            if recipe == "turns" { try await client.lock(path).withLock { _ in } }
                        }
                    }
                }
            }
            #expect(tokens.all == Set(tokens.all).sorted())
            try await expectNoChildren(at: path, client, within: .seconds(60))
        }
    }

    @Test(arguments: ages, [false, true]) func renewalKeepsTheACLAndAllDataButTheLastHead(age: Int32, mayWrite: Bool)
        async throws
    {
        try await withPath(aged: age, data: ParentData.recording(Harness.other(1 << 30)) + [1, 2]) { client, _ in
            let acl = [ACL(mayWrite ? .all : [.read, .create, .delete], scheme: "ip", id: "127.0.0.1")]
            try await client.setACL(acl, of: path)
            try await #require(try await client.lock(path).tryAcquire()).release()
            try await lines.line(containing: "renewed")
            let (data, stat) = try await client.get(path)
            #expect(data == ParentData.empty + [1, 2] && stat.version == (mayWrite ? 1 : 0))
            #expect(try await client.acl(of: path).acl == acl)
        }
    }

    @Test(arguments: ages) func renewalKeepsReservedPermits(age: Int32) async throws {
        try await withPath(aged: age, data: ParentData.semaphore(3)) { client, _ in
            await (try client.semaphore(path, permits: 1, replacing: 3).acquire()).release()
            try await lines.line(containing: "renewed")
            #expect(PermitReserve(try await client.children(path)).permits == 2)
        }
    }

    @Test(arguments: ages) func jobContinuesWithItsRecordsAfterARenewal(age: Int32) async throws {
        #expect(ChildName.jobNodes == ["schedule", "schedule-history", "schedule-control"])
        try await withPath(aged: 0) { client, _ in
            let runs = Counter()
            // With a clock of its own, the job accepts the servers' date of 1970.
            var options = ScheduledJob.Options()
            options.clock = SystemJobClock()
            let job = Task { [options] in
                try await client.schedule(path, every: .seconds(1), options: options).run { _, _ in runs.add() }
            }
            defer { job.cancel() }
            try await waitUntil { runs.value > 0 }
            await ensemble.age(path, to: age)
            try await lines.line(containing: "renewed")
            let count = runs.value
            try await waitUntil { runs.value > count }
            #expect(try await client.jobControl(path).status()?.runs.count ?? 0 > min(count, 9))
        }
    }

    @Test(arguments: ages, [false, true]) func impossibleRenewalNamesItsRemedy(age: Int32, hasChild: Bool) async throws
    {
        try await withPath(aged: age) { client, _ in
            if hasChild {
                try await client.create("/locks/a/notes")
            } else {
                try await client.setACL([.readable], of: "/locks")
            }
            let remedy = hasChild ? "delete or move /locks/a/notes" : "'create' and 'delete' on /locks"
            if age == .max {
                let error = await #expect(throws: LockError.self) { try await client.lock(path).acquire() }
                #expect(error?.session?.code == .sequenceExhausted && error?.session?.detail.contains(remedy) == true)
            } else {
                try await client.lock(path).withLock { _ in }
            }
            #expect(try await lines.line(containing: remedy).hasPrefix("warning"))
            try await waitForChildren(of: path, client, count: hasChild ? 1 : 0)
        }
    }

    /// An earlier release can hold the lock with a negative number.
    @Test(arguments: [Int32.max - 1, .min]) func exhaustedPathIsBusyUntilItsHolderHasLeft(number: Int32) async throws {
        try await withPath(aged: .max) { client, _ in
            let holder = try await client.create(path.appending(Harness.other(number)), mode: .ephemeral).path
            let lock = try client.lock(path)
            async let patient = lock.acquire()
            #expect(try await lock.tryAcquire() == nil)
            #expect(try await client.multiLock(["/locks/0", "/locks/a"]).tryAcquire() == nil)
            let error = await #expect(throws: LockError.self) { try await lock.acquire(timeout: .seconds(2)) }
            #expect(error?.category == .busy)
            try await client.delete(holder)
            try await patient.release()
        }
    }

    @Test func renewerOfACrashedClientIsNoLeaderAndDelaysATryOnlyBriefly() async throws {
        try await withPath(aged: 0) { client, _ in
            try await client.create(
                "/locks/a/_c_ffffffff-ffff-ffff-0000-000000000000-lock-", mode: .ephemeralSequential)
            let start = ContinuousClock.now
            #expect(try await client.lock(path).tryAcquire() == nil)
            #expect(try await client.multiLock(["/locks/0", "/locks/a"]).tryAcquire() == nil)
            #expect(.now - start > .milliseconds(600))
            try await client.create(path.appending(Harness.other(9)))
            #expect(try await client.election(path).leader() == nil)
        }
    }

    @Test func readerOfAnExhaustedPathDoesNotWaitIndefinitelyForAnotherReader() async throws {
        let ensemble = InterceptedEnsemble(tick: 250)
        try await ensemble.with(MemoryEnsemble.testConfiguration.with(sessionTimeout: .seconds(1))) { client, _ in
            try await client.ensureExists("/locks/a/_c_\(RandomUUID.next())-__READ__0000000001", mode: .persistent)
            await ensemble.age(path, to: .max)
            let error = await #expect(throws: LockError.self) {
                try await client.readWriteLock(path).readLock.acquire()
            }
            #expect(error?.session?.code == .sequenceExhausted)
        }
    }

    @Test(arguments: [(1 << 30, true), (3 << 29, false)] as [(Int32, Bool)])
    func renewalDelaysSlowReadersOnlyLateInThePathsLife(number: Int32, isPostponed: Bool) {
        var attempt = PathRenewal(
            path, czxid: 1, policy: .read, contents: .init(acl: []), uuid: RandomUUID.next(), limit: .seconds(30))
        let actions = [0, 5].map {
            attempt.handle(
                [.success(.children(["_c_\(RandomUUID.next())-__READ__\(number)"], Stat()))], elapsed: .seconds($0))
        }
        switch actions[1] {
        case .finish(let outcome): #expect(isPostponed && outcome == .postponed)
        case .send(let requests, _): #expect(!isPostponed && requests[0].entryCount == 1)
        }
    }

    @Test func furtherEntriesWaitInTheClientWhileARenewerIsFirst() async throws {
        try await withPath(aged: 1 << 30) { client, _ in
            let renewer = try await client.create(
                "/locks/a/_c_ffffffff-ffff-ffff-0000-000000000000-lock-", mode: .ephemeralSequential)
            let (lock, start, hasEntered) = (
                try client.readWriteLock(path).readLock, ContinuousClock.now, Promise<Void>()
            )
            async let first = lock.acquire(onPosition: { _ in hasEntered.resolve(()) })
            await hasEntered.value()
            async let second = lock.acquire()
            try await waitForChildren(of: path, client, count: 3)
            #expect(.now - start >= .milliseconds(500))
            try await client.delete(renewer.path)
            for lease in try await [first, second] { await lease.release() }
        }
    }

    @Test func lateRenewalRemovesNoHolder() async throws {
        try await withPath(aged: 1 << 30) { client, interceptor in
            let late = Promise<Request>()
            interceptor.setRule { [path] in
                guard $0.operations.contains(.delete(path, version: 0)) else { return .forward }
                late.resolve($0)
                return .lose
            }
            try await client.lock(path).withLock { _ in }
            let request = await late.value()
            try await client.lock(path).withLock { lease in
                interceptor.setRule { _ in .forward }
                await #expect(throws: ZooKeeperError.self) { try await client.perform(request) }
                try await lease.proveHeld()
            }
        }
    }

    @Test func onlyWaitersThatJoinAgainMayBeRemoved() throws {
        func name(_ number: Int32, _ naming: ContenderNaming = .curator) -> String {
            ContenderName.prefix(uuid: naming.identifier(RandomUUID.next()), naming: naming)
                + SequentialName.suffix(number)
        }
        let renewer = try #require(ContenderName(name(5)))
        #expect(RenewalListing([name(6), name(7, .kazoo)], at: path).mayBeReplaced(by: renewer))
        for other in [name(4), name(.max), name(.min), name(6, .goZookeeper), "_p_" + RandomUUID.next(), "doctor-17"] {
            #expect(!RenewalListing([other], at: path).mayBeReplaced(by: renewer), "\(other)")
        }
    }

    @Test func renewalDoesNotJoinTheQueueBehindALongRunningHolder() {
        var attempt = PathRenewal(
            path, czxid: 1, policy: .read, contents: .init(acl: []), uuid: RandomUUID.next(), limit: .seconds(30))
        let listing = [RequestResult.success(.children([Harness.other(1)], Stat()))]
        guard case .send(let requests, _) = attempt.handle(listing, elapsed: .seconds(29)),
            case .finish(let outcome) = attempt.handle(listing, elapsed: .seconds(30))
        else { return #expect(Bool(false)) }
        #expect(requests.map(\.isWrite) == [false] && outcome == .busy)
        var schedule = RenewalSchedule()
        let warnings = [0, 1, 2, 5].map { schedule.record(outcome, of: path, at: .origin + .seconds($0)) }
        #expect(warnings == [false, true, false, true])
    }
}
