import Glibc
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit
import _ZooKeeperMutex

/// Tests many concurrent contenders. Set `CROWD_SECONDS` to run for longer than the default of a few seconds.
@Suite(.startsServers, .serialized) struct HighContentionTests {
    private static func seconds(_ defaultValue: Int) -> Int {
        getenv("CROWD_SECONDS").flatMap { Int(String(cString: $0)) } ?? defaultValue
    }

    // MARK: Readers and writers

    private final class Statistics: Sendable {
        struct State {
            var readers = 0
            var writers = 0
            var most = 0
            var violations = 0
            var reads = 0
            var waits: [Duration] = []
        }

        private let state = Locked(State())

        func withLock<R>(_ body: (inout State) -> R) -> R { state.withLock { body(&$0) } }
    }

    @Test func fiftyReadersNeverOverlapOrStarveFiveWriters() async throws {
        try await TestServer.with { server in
            let configuration = ZooKeeperClient.Configuration.quiet(server.connectString)
            let stats = Statistics()
            let end = ContinuousClock.now + .seconds(Self.seconds(6))
            try await withThrowingTaskGroup { group in
                for session in 0..<15 {
                    group.addTask {
                        try await ZooKeeperClient.with(configuration) { client in
                            let lock = try client.readWriteLock("/rw")
                            try await withThrowingTaskGroup { group in
                                // Five sessions with a writer each, ten with five readers.
                                for _ in 0..<(session < 5 ? 1 : 5) {
                                    group.addTask {
                                        while ContinuousClock.now < end {
                                            try await session < 5 ? Self.write(lock, stats) : Self.read(lock, stats)
                                        }
                                    }
                                }
                                try await group.waitForAll()
                            }
                        }
                    }
                }
                try await group.waitForAll()
            }
            let result = stats.withLock { $0 }
            let waits = result.waits.sorted()
            let longest = try #require(waits.last)
            print(
                "50 readers, 5 writers: \(result.reads) reads, at most \(result.most) at a time, \(waits.count) writes,",
                "\(result.violations) violations; writer wait: median \(waits[waits.count / 2]), maximum \(longest)"
            )
            #expect(result.violations == 0)
            #expect(result.most > 1)
            // At worst, a writer waits for every other contender, each of which holds the lock for milliseconds.
            #expect(longest < .seconds(10))
            #expect(waits.count >= 5)
        }
    }

    private static func read(_ lock: DistributedReadWriteLock, _ stats: Statistics) async throws {
        try await lock.readLock.withLock { _ in
            stats.withLock { stats in
                stats.readers += 1
                stats.reads += 1
                stats.most = max(stats.most, stats.readers)
                if stats.writers > 0 { stats.violations += 1 }
            }
            try await Task.sleep(for: .milliseconds(Int.random(in: 1...10)))
            stats.withLock { $0.readers -= 1 }
        }
    }

    private static func write(_ lock: DistributedReadWriteLock, _ stats: Statistics) async throws {
        let start = ContinuousClock.now
        try await lock.writeLock.withLock { lease in
            let waited = ContinuousClock.now - start
            stats.withLock { stats in
                stats.waits.append(waited)
                stats.writers += 1
                if stats.writers > 1 || stats.readers > 0 { stats.violations += 1 }
            }
            try await Task.sleep(for: .milliseconds(Int.random(in: 1...5)))
            stats.withLock { $0.writers -= 1 }
            guard Bool.random() else { return }
            try await lease.downgrade()
            stats.withLock { stats in
                stats.readers += 1
                if stats.writers > 0 { stats.violations += 1 }
            }
            try await Task.sleep(for: .milliseconds(Int.random(in: 1...5)))
            stats.withLock { $0.readers -= 1 }
        }
    }

    // MARK: Wake-ups

    /// This watch manager can drop a deletion's event for a child watch if another session has a data watch on the znode.
    @Test func firstOfManyWaitersForAPermitIsWokenByTheOptimizedWatchManager() async throws {
        var settings = TestServer.Configuration()
        settings.additionalSettings["maxSessionTimeout"] = "60000"
        settings.jvmOptions = ["-Dzookeeper.watchManagerName=org.apache.zookeeper.server.watch.WatchManagerOptimized"]
        try await TestServer.with(settings) { server in
            let configuration = ZooKeeperClient.Configuration.quiet(server.connectString, sessionTimeout: .seconds(60))
            let holder = try await ZooKeeperClient.connect(configuration)
            let waiter = try await ZooKeeperClient.connect(configuration)
            let previous = try await holder.semaphore("/crowd", permits: 2).acquire()
            let lease = try await holder.semaphore("/crowd", permits: 2).acquire()
            let (_, _, watch) = try await holder.getAndWatch(lease.node)
            let semaphore = try waiter.semaphore("/crowd", permits: 2)
            let grants = Recorder<Int>()
            let waiters = (0..<200).map { number in
                Task { try await semaphore.withPermits(2) { _ in _ = grants.append(number) } }
            }
            try await waitForChildren(of: semaphore.path, waiter, count: 2 + waiters.count)
            // From this release on, the first waiter watches the remaining holder instead of the whole queue.
            await previous.release()
            for _ in 0..<10 { try await waiter.sync() }

            await lease.release()
            #expect(try await watch.event().kind == .deleted)
            try await waitUntil { !grants.all.isEmpty }
            for waiter in waiters { try await waiter.value }
            for client in [holder, waiter] { await client.close() }
        }
    }

    /// Returns the number of watch notifications that the server has sent so far.
    private static func notifications(_ server: TestServer) async throws -> Notifications {
        let counters = try await server.fourLetterWord("mntr").split(separator: "\n").reduce(into: [String: Int]()) {
            let parts = $1.split(separator: "\t")
            if parts.count == 2 { $0[String(parts[0])] = Double(parts[1]).map { Int($0) } }
        }
        func counter(_ kind: String) throws -> Int {
            try #require(counters["zk_sum_node_\(kind)_watch_count"], "the server does not report this counter")
        }
        return try Notifications(
            deleted: counter("deleted"), changed: counter("changed"), children: counter("children"))
    }

    private struct Notifications: Equatable {
        var deleted: Int
        var changed: Int
        var children: Int
    }

    enum Kind: String, CaseIterable, Sendable {
        case mutex, semaphore
    }

    @Test(.enabled(if: !Sanitizer.isOn, "a sanitizer makes a thousand listings take minutes"), arguments: Kind.allCases)
    func releaseWakesAtMostTwoOfAThousandWaiters(kind: Kind) async throws {
        let (count, sessions, holders) = (1000, 20, 7)
        // In a debug build, a thousand listings of up to a thousand children can delay the holders' heartbeats.
        try await TestServer.withLongSessions { server, configuration in
            var clients: [ZooKeeperClient] = []
            for _ in 0..<sessions { clients.append(try await ZooKeeperClient.connect(configuration)) }
            let queued = Recorder<Int>()
            @Sendable func acquire(_ client: ZooKeeperClient, as number: Int) async throws -> Lease {
                let onPosition: @Sendable (QueuePosition) -> Void = { _ in queued.append(number) }
                return switch kind {
                case .mutex: try await client.lock("/crowd").acquire(onPosition: onPosition)
                case .semaphore: try await client.semaphore("/crowd", permits: holders).acquire(onPosition: onPosition)
                }
            }
            var held: [Lease] = []
            for index in 0..<(kind == .mutex ? 1 : holders) { held.append(try await acquire(clients[index], as: -1)) }
            // Adjacent waiters must use different sessions, because the server notifies a session only once, however many
            // of its waiters watch the znode. They therefore join in rounds, with one waiter for each session.
            var waiters: [Task<Void, any Error>] = []
            while waiters.count < count {
                for client in clients {
                    let number = waiters.count
                    let waiter = Task {
                        let lease = try await acquire(client, as: number)
                        // A permit holder defers the watch on its own znode. Wait for it, since its event is subtracted
                        // below.
                        try await Task.sleep(for: kind == .mutex ? .milliseconds(5) : DeferredWork.interval * 4)
                        await lease.release()
                    }
                    waiters.append(waiter)
                }
                try await waitUntil { Set(queued.all).isSuperset(of: waiters.indices.suffix(sessions)) }
                try #require(held.allSatisfy { $0.isHeld }, "a holder lost its lock before the queue was full")
            }
            let before = try await Self.notifications(server)
            for lease in held { await lease.release() }
            for waiter in waiters { _ = try await waiter.value }
            let releases = count + held.count
            let after = try await Self.notifications(server)
            let deleted = after.deleted - before.deleted
            let (changed, children) = (after.changed - before.changed, after.children - before.children)
            // A contender also watches its own znode, and so is notified of the write that marks its permits as granted, and
            // of its own release. Neither is a wake-up of a waiter.
            let wakeUps = Double(max(0, changed - count) + children + max(0, deleted - releases)) / Double(releases)
            print(
                "\(kind.rawValue), \(count) waiters of \(sessions) sessions: \(releases) releases; notifications: \(deleted)",
                "node deleted, \(changed) data changed, \(children) children changed; \(wakeUps) wake-ups per release"
            )
            #expect(wakeUps <= 2.05)
            #expect(wakeUps > 0.5)
            for client in clients { await client.close() }
        }
    }
}
