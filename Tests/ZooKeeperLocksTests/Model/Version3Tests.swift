import TestSupport
import Testing
import ZooKeeperTestKit
import _ZooKeeperMutex

@testable import ZooKeeper
@testable import ZooKeeperLocks

/// What `.v3` changes, and that `.v2` keeps its released results.
@Suite(.lightweight) struct Version3Tests {
    typealias Version = ZooKeeperClient.BehaviorVersion
    struct DatabaseError: Error {}

    private func with(_ version: Version, _ body: (ZooKeeperClient) async throws -> Void) async throws {
        try await InterceptedEnsemble().with(MemoryEnsemble.testConfiguration.with(behavior: version)) { client, _ in
            try await body(client)
        }
    }

    @Test(arguments: [Version.v2, .v3]) func candidateRejoinsAfterAnErrorOfItsWork(version: Version) async throws {
        try await with(version) { client in
            let (election, tokens) = (
                try client.election("/leader", options: .init(waitsForConfirmedLease: false)), Recorder<FencingToken>()
            )
            let ended: Void? = try? await election.run { lease in
                tokens.append(lease.fencingToken)
                if tokens.all.count == 2 { throw CancellationError() }
                if tokens.all.count == 3 { await client.shutDown() }
                throw DatabaseError()
            }
            #expect((ended != nil, Set(tokens.all).count) == (version == .v3 ? (true, 3) : (false, 1)))
        }
    }

    @Test(
        arguments: [(.v2, nil, false), (.v3, nil, true), (.v3, .max, false), (.v3, 20_000, false)]
            as [(Version, Int?, Bool)])
    func defaultLimitRejectsOnlyCallsWithATimeout(version: Version, limit: Int?, rejects: Bool) async throws {
        var configuration = MemoryEnsemble.testConfiguration.with(behavior: version)
        configuration.maximumWaitingCalls = limit
        try await InterceptedEnsemble().with(configuration) { client, _ in
            for number in 0..<10_000 {
                _ = try WaitingPlace.take(
                    at: NodePath("/\(number)"), depth: 0, hasTimeout: true, on: client)
            }
            let calls: [(Duration?) async throws -> Void] = [
                { try await client.lock("/lock").withLock(timeout: $0) { _ in } },
                { try await client.runOnce("/once").run(timeout: $0) { _ in } },
                { try await client.batchClaim("/rows").claim(["a"], upTo: 1, timeout: $0).release() },
            ]
            for call in calls {
                try await call(nil)
                var code: ZooKeeperError.Code?
                do { try await call(.seconds(600)) } catch let error as LockError { code = error.session?.code }
                #expect(code == (rejects ? .tooManyWaitingCalls : nil))
            }
        }
    }

    @Test func chrootThatWasNeverFoundIsNotCreated() async throws {
        let network = MemoryNetwork()
        let client = try network.start(network.configuration(chroot: "/shpo").with(behavior: .v3))
        var calls: [() async throws -> Void] = [
            { try await client.runOnce("/once").run { _ in } },
            { try await client.batchClaim("/rows").claim(["a"], upTo: 1).release() },
            { try await client.ensureExists("/a/b") },
            { try await client.checkReadiness(timeout: .seconds(600)) },
        ]
        for recipe in OptionalRecipe.allCases {
            calls.append { _ = try await recipe.run(on: client, timeout: .seconds(600)) }
        }
        for call in calls {
            let error = try await #require(throws: (any Error).self) { try await call() }
            #expect(LockError.Category(error) == .misconfigured && "\(error)".contains("/shpo"), "\(error)")
        }
        let earlier = try network.start(network.configuration(chroot: "/shpo").with(behavior: .v2))
        try await earlier.lock("/lock").withLock { _ in }
        try await client.lock("/lock").withLock { _ in }
        try await client.checkReadiness(timeout: .seconds(600))
        for client in [client, earlier] { await client.close() }
    }

    @Test(arguments: [false, true]) func electionOrJobWaitsForTheChroot(isJob: Bool) async throws {
        let (network, lines) = (MemoryNetwork(), Recorder<String>())
        let client = try network.start(network.configuration(chroot: "/shop").with(behavior: .v3).logging(to: lines))
        let creation = Task {
            try await lines.line(containing: "waiting for the chroot")
            try await network.connect(network.configuration()).close(afterCreating: NodePath("/shop"), acl: [.open])
        }
        if isJob {
            try await client.schedule("/job", every: .seconds(1)).run { _, _ in await client.shutDown() }
        } else {
            try await client.election("/leader").run { _ in await client.shutDown() }
        }
        #expect(client.isShuttingDown)
        try await creation.value
    }

    enum TurnEnd: CaseIterable { case returned, thrown, cancelled, lost, forced }

    @Test(arguments: [Version.v2, .v3], TurnEnd.allCases)
    func turnAfterAnInterruptedOneHasALargerRawValue(version: Version, end: TurnEnd) async throws {
        try await with(version) { client in
            let lock = try client.lock("/hot", options: .init(fairness: .perProcess(maxConsecutive: 100)))
            let (first, isQueued) = (try await lock.acquire(), Promise<Void>())
            let next = Task { try await lock.acquire(onPosition: { _ in isQueued.resolve(()) }) }
            await isQueued.value()
            await Task {
                if end == .cancelled { withUnsafeCurrentTask { $0?.cancel() } }
                try? await first.runAndRelease { lease in
                    if end == .lost || end == .forced { lease.holder.endEarly(.heldTooLong) }
                    if end == .forced { await Task.detached { lease.holder.forceRelease(after: .zero) }.value }
                    if end == .thrown { throw DatabaseError() }
                }
            }.value
            let second = try await next.value
            let isLarger = second.fencingToken.rawValue > first.fencingToken.rawValue
            #expect(isLarger == (version == .v3 && end != .returned && end != .thrown))
            await second.release()
        }
    }

    @Test(arguments: [Version.v2, .v3], [["", ""], ["shop", ""], ["", "secret"], ["shop", "a:"]])
    func emptyLoginIsRejected(version: Version, login: [String]) async throws {
        let credential = Credential.digest(user: login[0], password: login[1])
        let isValid = version == .v2 || !login.contains("")
        let configuration = ZooKeeperClient.Configuration(
            servers: "zk1:2181", behaviorVersion: version, credentials: [credential])
        #expect(((try? configuration.validate()) != nil) == isValid)
        try await with(version) { #expect(((try? await $0.authenticate(credential)) != nil) == isValid) }
    }

    @Test(arguments: [Version.v2, .v3], [3_000, 3_001]) func sessionTimeoutBelowFourTicksIsRejected(
        version: Version, tick: Int
    ) {
        let configuration = ZooKeeperClient.Configuration(
            servers: "zk1:2181", behaviorVersion: version, tickTime: .milliseconds(tick))
        #expect(((try? configuration.validate()) != nil) == (version == .v2 || tick == 3_000))
    }
}
