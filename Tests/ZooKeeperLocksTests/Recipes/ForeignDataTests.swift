import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// Znodes that have somebody's data, and are in the place of a recipe's: nothing is written over.
@Suite(.light) struct ForeignDataTests {
    private static let text = [UInt8]("{\"currency\": \"EUR\"}".utf8)

    private func living(_ life: Duration, acl: [ACL] = [.open]) -> RunOnce.Options {
        var options = RunOnce.Options()
        options.timeToLive = life
        options.acl = acl
        return options
    }

    @Test func aResultWithATimeToLiveLeavesThePathAlone() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { client in
            let path = try NodePath("/prices")
            try await client.create(path, data: Self.text)
            for life in [Duration.seconds(60), .milliseconds(1)] {
                // Others know nothing of the time yet.
                try await ensemble.with { other in
                    for client in [client, other] {
                        let once = try client.runOnce("/prices", options: living(life))
                        for number in 0..<3 { _ = try await once.value { _ in [UInt8(number)] } }
                        _ = try await once.current()
                        try await once.invalidate()
                    }
                }
            }
            let (data, stat) = try await client.get(path)
            #expect(data == Self.text)
            #expect(stat.version == 0)
        }
    }

    /// Somebody has made the path by hand, or as the parent of something else.
    @Test func aPathWithoutDataIsTaken() async throws {
        try await MemoryEnsemble().with { client in
            for path in ["/new", "/old", "/changed"] { try await client.create(NodePath(path)) }
            let semaphore = try client.semaphore("/new", permits: 2)
            try await semaphore.withPermits { _ in }
            await #expect(throws: LockError.permitsDisagree(semaphore.path, expected: 3, found: 2)) {
                try await client.semaphore("/new", permits: 3).acquire()
            }
            try await client.semaphore("/old", permits: 1, replacing: 2).withPermits { _ in }
            try await client.semaphore("/changed", permits: 2, replacing: 1).withPermits { _ in }
            for path in ["/set", "/striped"] { try await client.create(NodePath(path)) }
            try await client.changePermits(of: "/set", to: 5)
            try await client.semaphore("/set", permits: 5).withPermits(5) { _ in }
            try await client.changeStripes(of: "/striped", to: 4)
            try await client.stripedLock("/striped", stripes: 4).withLock("1") { _ in }

            let orders = try client.stripedLock("/orders", stripes: 64)
            try await client.lock(orders.path(of: "1").string).withLock { _ in }
            #expect(try await client.get(orders.path).data.isEmpty)
            try await orders.withLock("2") { _ in }
            let other = try client.stripedLock("/orders", stripes: 8)
            await #expect(throws: LockError.self) { try await other.acquire(["2"]) }
        }
    }

    /// Who may queue on a path, and not write there, cannot make it a semaphore's.
    @Test func whoMayNotWriteIsToldSo() async throws {
        try await MemoryEnsemble().with { client in
            let acl = [ACL([.read, .create, .delete], scheme: "world", id: "anyone")]
            for path in ["/s", "/o"] { try await client.create(NodePath(path), acl: acl) }
            try await within(.seconds(20)) {
                var error = await #expect(throws: LockError.self) {
                    try await client.semaphore("/s", permits: 2).acquire()
                }
                #expect("\(error as Any)".contains("'write' is missing on /s"))
                error = await #expect(throws: LockError.self) {
                    try await client.stripedLock("/o", stripes: 2).acquire(["1"])
                }
                #expect("\(error as Any)".contains("'write' is missing on /o"))
                try await expectNobodyLeft(at: NodePath("/s"), client)
            }
        }
    }

    @Test func aSemaphoreKeepsItsPermitsBesideAResult() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { client in
            try await client.semaphore("/jobs", permits: 2).withPermits { _ in }
            _ = try await client.runOnce("/jobs", options: living(.seconds(60))).value { _ in [1] }
            try await ensemble.with { other in
                let once = try other.runOnce("/jobs", options: living(.seconds(60)))
                #expect(try await once.current() == [1])
                try await other.semaphore("/jobs", permits: 2).withPermits(timeout: .seconds(30)) { _ in }
            }
        }
    }

    @Test func whoMayOnlyReadGetsTheResult() async throws {
        let ensemble = MemoryEnsemble()
        var configuration = MemoryEnsemble.configuration
        configuration.credentials = [.digest(user: "owner", password: "x")]
        try await ensemble.with(configuration) { owner in
            try await ensemble.with { reader in
                let options = living(.seconds(60), acl: [.creator, .readable])
                _ = try await owner.runOnce("/prices", options: options).value { _ in [1] }
                let once = try reader.runOnce("/prices", options: options)
                #expect(try await once.current() == [1])
                #expect(try await once.value { _ in [2] } == [1])
                let brief = try reader.runOnce("/prices", options: living(.milliseconds(1)))
                // By the clock of the machine, which is the servers' here.
                while try await brief.current() != nil { await Task.yield() }
                // The invalidation of a result is a write.
                await expect(.notAuthorized) { try await once.invalidate() }
            }
        }
    }

    @Test func whatIsInThePlaceOfAResultIsNotWrittenOver() async throws {
        try await MemoryEnsemble().with { client in
            let place = try NodePath("/exams/result")
            try await client.create(NodePath("/exams"))
            try await client.create(place, data: Self.text)
            let once = try client.runOnce("/exams")
            #expect(try await once.current() == nil)
            let error = await #expect(throws: LockError.self) {
                try await once.value { _ in
                    Issue.record("computed for nothing")
                    return [1]
                }
            }
            #expect(error?.session?.code == .invalidArgument)
            #expect(error?.session?.path == place)
            await expect(.invalidArgument) { try await once.invalidate() }
            let (data, stat) = try await client.get(place)
            #expect(data == Self.text)
            #expect(stat.version == 0)
            // One without data is nobody's.
            try await client.set(place, data: [])
            #expect(try await once.value { _ in [1] } == [1])
        }
    }

    @Test func whatIsInThePlaceOfAnAttemptIsNotWrittenOver() async throws {
        try await MemoryEnsemble().with { client in
            let place = try NodePath("/exams/attempts/ann")
            try await client.ensureExists(NodePath("/exams/attempts"))
            try await client.create(place, data: Self.text)
            let claims = try client.batchClaim("/exams")
            let error = await #expect(throws: LockError.self) { try await claims.claim(["ann"], upTo: 1) }
            #expect(error?.session?.code == .invalidArgument, "\(error as Any)")
            let (data, stat) = try await client.get(place)
            #expect(data == Self.text)
            #expect(stat.version == 0)
            let others = try await claims.claim(["bob"], upTo: 1)
            #expect(others.count == 1)
            await others.release()
        }
    }
}
