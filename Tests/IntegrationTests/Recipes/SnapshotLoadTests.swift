import Foundation
import Subprocess
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// Searches for server bugs that the recipes can trigger during a snapshot.
@Suite(.startsServers) struct SnapshotLoadTests {
    private static let environment = ProcessInfo.processInfo.environment
    private static let snapshotCount = environment["SNAPSHOTS"].flatMap { Int($0) }

    private struct Failure: Error {}

    private enum Recipe: String, CaseIterable {
        case lock, turns, readWrite, semaphore, multiLock, key, keys, stripes, election, job, result, failedResult,
            batch, resultStore, shards, jobSet

        func paths(under root: String) -> [String] { self == .multiLock ? [root + "/a", root + "/b"] : [root + "/a"] }

        /// Varies how long paths exist and stay deleted, around the time that a snapshot takes to reach them.
        func pause() async throws { try await Task.sleep(for: .milliseconds(Int.random(in: 0..<400))) }

        func use(under root: String, acl: [ACL], _ client: ZooKeeperClient, bodies: Counter) async throws {
            @Sendable func work() async throws {
                bodies.add()
                try await pause()
            }
            let (path, key) = (root + "/a", "\(Int.random(in: 0..<2))")
            var (lock, keyed, striped) = (DistributedLock.Options(), KeyedLock.Options(), StripedLock.Options())
            var (multi, election, job) = (MultiLock.Options(), LeaderElection.Options(), ScheduledJob.Options())
            var (once, claim) = (RunOnce.Options(), BatchClaim.Options())
            (lock.acl, keyed.acl, striped.acl, multi.acl) = (acl, acl, acl, acl)
            (election.acl, job.acl, once.acl, claim.acl) = (acl, acl, acl, acl)
            if self == .turns { lock.fairness = .perProcess(maxConsecutive: 2) }
            switch self {
            case .lock, .turns: try await client.lock(path, options: lock).withLock { _ in try await work() }
            case .readWrite:
                let lock = try client.readWriteLock(path, options: lock)
                try await lock.readLock.withLock { _ in try await work() }
                try await lock.writeLock.withLock { lease in
                    try await lease.downgrade()
                    try await work()
                }
            case .semaphore:
                try await client.semaphore(path, permits: 2, options: lock).withPermits { _ in try await work() }
            case .multiLock:
                try await client.multiLock(paths(under: root), options: multi).withLocks { _ in try await work() }
            case .key: try await client.keyedLock(root, options: keyed).withLock(key) { _ in try await work() }
            case .keys:
                try await client.keyedLock(root, options: keyed).withLocks([key, "c"]) { _ in try await work() }
            case .stripes:
                try await client.stripedLock(path, stripes: 2, options: striped).withLock(key) { _ in try await work()
                }
            case .election: try await client.election(path, options: election).withLeadership { _ in try await work() }
            case .job:
                try await client.schedule(path, every: .seconds(1), options: job).run { _, _ in try await work() }
            case .result:
                try await client.runOnce(path, options: once).run { _ in try await work() }
                try await work()
                try await client.removeRunOnceResults(under: root, olderThan: .zero)
            case .failedResult:
                do {
                    try await client.runOnce(path, options: once).run { _ in
                        try await work()
                        throw Failure()
                    }
                } catch is Failure {
                    return
                } catch {
                    throw error
                }
            case .batch:
                let batch = try await client.batchClaim(path, options: claim).claim([key, "c"], upTo: 2)
                try await work()
                await batch.release(cleanly: .random())
            case .resultStore:
                let store = try client.resultStore(path, timeToLive: .milliseconds(200))
                try await store.runOnce(key, options: once).run { _ in try await work() }
            case .shards:
                // The last instance to leave deletes the plan, and the next one creates it again.
                let shards = try client.shards(path, count: 2, options: .init(acl: acl))
                try await withThrowingTaskGroup(of: Void.self) { group in
                    group.addTask {
                        try await shards.run { _, _ in
                            bodies.add()
                            _ = await Promise<Void>().valueUnlessCancelled()
                        }
                    }
                    for _ in 0..<3 { try await pause() }
                    group.cancelAll()
                    try await group.waitForAll()
                }
            case .jobSet:
                let set = try client.jobSet(path, options: job)
                try set.setSchedules(["0": .every(.seconds(1)), "1": .every(.seconds(1))])
                try await set.run { _, _, _ in try await work() }
            }
        }
    }

    @Test(.enabled(if: snapshotCount != nil, "it takes minutes; run Tests/Checks/SnapshotReplay/check"))
    func everySnapshotLoadsAndMatchesTheLog() async throws {
        var configuration = TestServer.Configuration()
        configuration.additionalSettings = ["snapCount": "200", "maxSessionTimeout": "600000"]
        configuration.containerCheckInterval = .milliseconds(200)
        // Compression makes a small snapshot take as long as one of a large tree.
        configuration.jvmOptions = ["-Dzookeeper.snapshot.compression.method=gz"]
        try await TestServer.with(configuration) { server in
            var settings = ZooKeeperClient.Configuration.quiet(server.connectString, sessionTimeout: .seconds(600))
            settings.requestTimeout = .seconds(600)
            try await ZooKeeperClient.with(settings) { client in
                // A snapshot contains `/a` before `/o`. The ballast has an ACL of its own, so it protects no recipe's.
                let acl = [ACL.open, .readable]
                try await client.create("/a", acl: acl)
                // Every recipe has a persistent parent. A keyed lock creates its own.
                try await client.create("/o", acl: acl)
                for recipe in Recipe.allCases where recipe != .key && recipe != .keys {
                    for kind in ["open", "private"] { try await client.create("/o/\(recipe)-\(kind)", acl: acl) }
                }
                if Self.environment["SNAPSHOTS_UNPROTECTED"] != nil {
                    for index in 0..<1024 {
                        try await client.create(NodePath(unchecked: "/zookeeper/%acl-\(index)"), acl: acl)
                    }
                }
                let data = (0..<12_500).flatMap { _ in UUID().uuidString.utf8 }
                for index in 0..<40 { try await client.create("/a/\(index)", data: data, acl: acl) }
            }
            var workers: [(client: ZooKeeperClient, task: Task<Void, any Error>)] = []
            var bodies: [Counter] = []
            for recipe in Recipe.allCases {
                for isPrivate in [false, true] {
                    let counter = Counter()
                    bodies.append(counter)
                    workers += try await startWorkers(recipe, isPrivate: isPrivate, settings, bodies: counter)
                }
            }
            let end = try await completeSnapshots(of: server) + (Self.snapshotCount ?? 0)
            try await waitUntil(within: .seconds(600), every: .milliseconds(50)) {
                try await completeSnapshots(of: server) > end
            }
            // Stopping the server first leaves contenders in the final tree.
            await server.stop()
            for worker in workers { worker.task.cancel() }
            for worker in workers { Task { await worker.client.close() } }
            for worker in workers { try await worker.task.value }
            #expect(bodies.allSatisfy { $0.value > 1 })
            try await loadSnapshots(end, of: server)
        }
    }

    /// Starts two clients with a login of their own, so that no other recipe keeps their ACL in use.
    private func startWorkers(
        _ recipe: Recipe, isPrivate: Bool, _ settings: ZooKeeperClient.Configuration, bodies: Counter
    ) async throws
        -> [(client: ZooKeeperClient, task: Task<Void, any Error>)]
    {
        let (root, acl) = ("/o/\(recipe)-\(isPrivate ? "private" : "open")", [isPrivate ? ACL.creator : .open])
        var settings = settings
        settings.credentials = [.digest(user: recipe.rawValue, password: "test")]
        let clients = try await [ZooKeeperClient.connect(settings), ZooKeeperClient.connect(settings)]
        return clients.map { client in
            let task = Task {
                while !Task.isCancelled {
                    do {
                        try await recipe.use(under: root, acl: acl, client, bodies: bodies)
                        for _ in 0..<3 { try await recipe.pause() }
                    } catch  where Task.isCancelled || client.state != .connected {
                        break
                    }
                }
            }
            return (client, task)
        }
    }

    private func completeSnapshots(of server: TestServer) async throws -> Int {
        let line = try await server.fourLetterWord("mntr").split(separator: "\n").first {
            $0.hasPrefix("zk_cnt_snapshottime")
        }
        return try #require(line?.split(separator: "\t").last.flatMap { Int($0) })
    }

    private func loadSnapshots(_ count: Int, of server: TestServer) async throws {
        let source = URL(filePath: #filePath).appending(path: "../../../Checks/SnapshotReplay/LoadSnapshots.java")
        let classpath = try #require(Self.environment["ZOOKEEPER_CLASSPATH"])
        let arguments = ["java", "-cp", classpath, source.standardized.path, server.directory + "/data", "\(count)"]
        let result = try await Subprocess.run(
            .name("env"), arguments: Arguments(arguments), output: .string(limit: 10_000_000),
            error: .string(limit: 10_000_000))
        print(result.standardOutput)
        #expect(result.terminationStatus.isSuccess, "\(result.standardError.suffix(2000))")
    }
}
