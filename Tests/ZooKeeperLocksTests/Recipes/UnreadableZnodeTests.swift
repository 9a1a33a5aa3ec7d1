import TestSupport
import Testing
import ZooKeeperLocks
import ZooKeeperTestKit
import _ZooKeeperMutex

@testable import ZooKeeper

/// Tests services that share a queue but cannot read each other's znodes. The servers do not notify a client when a
/// znode that it may not read is deleted.
@Suite(.lightweight) struct UnreadableZnodeTests {
    struct Recipe: Sendable, CustomTestStringConvertible {
        var testDescription: String
        var path = "/jobs"
        var acquire: @Sendable (ZooKeeperClient, DistributedLock.Options) async throws -> Lease
    }

    static let recipes = [
        Recipe(testDescription: "lock") { try await $0.lock("/jobs", options: $1).acquire() },
        Recipe(testDescription: "lock, kazoo's names") { client, options in
            var options = options
            options.naming = .kazoo
            return try await client.lock("/jobs", options: options).acquire()
        },
        Recipe(testDescription: "turns") { client, options in
            var options = options
            options.fairness = .perProcess(maxConsecutive: 3)
            return try await client.lock("/jobs", options: options).acquire()
        },
        Recipe(testDescription: "writers") { try await $0.readWriteLock("/jobs", options: $1).writeLock.acquire() },
        Recipe(testDescription: "semaphore") { try await $0.semaphore("/jobs", permits: 1, options: $1).acquire() },
        Recipe(testDescription: "multi-lock") { try await $0.multiLock(["/other", "/jobs"], options: $1).acquire() },
        Recipe(testDescription: "striped lock", path: "/jobs/stripe-00000") {
            try await $0.stripedLock("/jobs", stripes: 1, options: $1).acquire(["one"])
        },
        Recipe(testDescription: "election") { client, options in
            var candidate = LeaderElection.Options()
            candidate.acl = options.acl
            return try await client.election("/jobs", options: candidate).campaign()
        },
    ]

    private func client(_ user: String, of ensemble: MemoryEnsemble) async throws -> ZooKeeperClient {
        var configuration = MemoryEnsemble.testConfiguration
        configuration.credentials = [.digest(user: user, password: user)]
        return try await ensemble.connect(configuration)
    }

    private static let creatorOnly: DistributedLock.Options = {
        var options = DistributedLock.Options()
        options.acl = [.creator]
        return options
    }()

    @Test(arguments: recipes, [false, true])
    func contendersAcquireInOrder(recipe: Recipe, existsNeedsRead: Bool) async throws {
        let ensemble = MemoryEnsemble(existsNeedsRead: existsNeedsRead)
        var clients: [ZooKeeperClient] = []
        for user in ["ann", "bob", "cid", "dan"] { clients.append(try await client(user, of: ensemble)) }
        let path = try NodePath(recipe.path)
        // Create the parent paths first, so that every client may use them.
        await (try await recipe.acquire(clients[0], DistributedLock.Options(acl: [.loopback]))).release()
        let order = Recorder<Int>()
        // All sessions stay alive throughout, so no waiter can be unblocked by a session ending.
        try await within(.seconds(20)) { [clients] in
            let held = try await recipe.acquire(clients[0], Self.creatorOnly)
            try await withThrowingTaskGroup { group in
                for (number, client) in clients.enumerated().dropFirst() {
                    group.addTask {
                        let lease = try await recipe.acquire(client, Self.creatorOnly)
                        order.append(number)
                        await lease.release()
                    }
                    try await waitForChildren(of: path, clients[0], count: number + 1)
                }
                #expect(order.all.isEmpty)
                await held.release()
                try await group.waitForAll()
            }
        }
        #expect(order.all == [1, 2, 3])
        try await expectNoChildren(at: path, clients[0])
        for client in clients { await client.close() }
    }

    /// A waiter must not fail just because another task in the same process submits a credential that the server
    /// rejects.
    @Test(arguments: recipes) func waiterSurvivesRejectedCredential(recipe: Recipe) async throws {
        let ensemble = MemoryEnsemble(tickTime: .milliseconds(100))
        var configuration = MemoryEnsemble.testConfiguration
        configuration.sessionTimeout = .seconds(1)
        try await ensemble.with(configuration) { holder in
            let held = try await recipe.acquire(holder, DistributedLock.Options())
            let client = try await ensemble.connect(configuration)
            let waiter = Task { try await recipe.acquire(client, DistributedLock.Options()) }
            let path = try NodePath(recipe.path)
            try await waitForChildren(of: path, holder, count: 2)
            // The contender is waiting once it has set a watch on its predecessor.
            let session = try #require(client.keeper.currentSession)
            try await waitUntil { session.core.withLock { $0.watches.subscribers != 0 } }
            await expect(.authenticationFailed) {
                try await client.authenticate(Credential(scheme: "unknown", data: [1]))
            }
            await held.release()
            try await within(.seconds(20)) { await (try await waiter.value).release() }
            await client.close()
        }
    }

    /// The znode that the client could not delete on release would block its next acquisition.
    @Test func missingDeletePermissionIsReportedBeforeAndAfterAHold() async throws {
        let ensemble = MemoryEnsemble()
        let admin = try await client("ann", of: ensemble)
        let restricted = [.creator, ACL([.read, .create], scheme: "world", id: "anyone")]
        let jobs = try NodePath("/jobs")
        try await admin.create(jobs, acl: restricted)
        try await ensemble.with { client in
            try await within(.seconds(20)) {
                let denial = await #expect(throws: LockError.self) { try await client.lock(jobs).acquire() }
                #expect("\(denial as Any)".contains("'delete' is missing on /jobs"))
                await #expect(throws: LockError.self) { try await client.multiLock(["/other", "/jobs"]).acquire() }
                #expect(try await admin.children(jobs) == [])

                // The permission is withdrawn during a hold, so the release leaves its znodes behind.
                try await admin.setACL([.open], of: jobs)
                let lease = try await client.lock(jobs).acquire()
                try await admin.setACL(restricted, of: jobs)
                await lease.release()
                let error = await #expect(throws: LockError.self) { try await client.lock(jobs).acquire() }
                #expect(error?.session?.code == .notAuthorized)
                #expect("\(error as Any)".contains("'delete' permission on /jobs"))

                try await admin.setACL([.open], of: jobs)
                await (try await client.lock(jobs).acquire()).release()
                try await expectNoChildren(at: jobs, admin)
            }
        }
        await admin.close()
    }

    /// The reader is queued behind two writers whose znodes it cannot read. One writer stops waiting, and the other
    /// downgrades to a read lock.
    @Test func downgradeOfUnreadableWriterUnblocksReader() async throws {
        let ensemble = MemoryEnsemble()
        let (ann, bob) = (try await client("ann", of: ensemble), try await client("bob", of: ensemble))
        try await ensemble.with { anonymous in
            try await anonymous.create("/table", acl: [.loopback])
            try await within(.seconds(20)) {
                let path = try NodePath("/table")
                let lease = try await ann.readWriteLock("/table", options: Self.creatorOnly).writeLock.acquire()
                let second = Task {
                    try await bob.readWriteLock("/table", options: Self.creatorOnly).writeLock.acquire()
                }
                try await waitForChildren(of: path, anonymous, count: 2)
                async let reader = anonymous.readWriteLock("/table").readLock.acquire()
                try await waitForChildren(of: path, anonymous, count: 3)
                second.cancel()
                await #expect(throws: LockError.cancelled(path)) { try await second.value }
                try await lease.downgrade()
                await (try await reader).release()
                #expect(lease.isHeld)
                await lease.release()
            }
        }
        await ann.close()
        await bob.close()
    }

    /// Runs `body` with a client that may not read the znode of the lock's holder.
    private func withHolder(
        existsNeedsRead: Bool, _ body: (_ admin: ZooKeeperClient, _ lease: Lease) async throws -> Void
    ) async throws {
        let ensemble = MemoryEnsemble(existsNeedsRead: existsNeedsRead)
        let ann = try await client("ann", of: ensemble)
        try await ensemble.with { admin in
            try await admin.create(NodePath("/jobs"), acl: [.loopback])
            let lease = try await ann.lock("/jobs", options: Self.creatorOnly).acquire()
            try await body(admin, lease)
        }
        await ann.close()
    }

    /// The `delete` permission on the lock's path is enough to break the lock.
    @Test(arguments: [false, true]) func unreadableHolderCanBeBroken(existsNeedsRead: Bool) async throws {
        try await withHolder(existsNeedsRead: existsNeedsRead) { admin, lease in
            var events = lease.events.makeAsyncIterator()
            let holder = try #require(try await admin.queue(of: NodePath("/jobs")).holder)
            #expect(holder.node == lease.node && holder.owner == nil)
            #expect(try await admin.break(holder))
            #expect(await events.next() == .lost(.nodeDeleted))
            #expect(try await admin.break(holder) == false)
        }
    }

    /// An unreadable contender has no known token, so it cannot be broken by token. Several contenders may be
    /// unreadable, and a different one may hold the lock by then.
    @Test func breakByUnknownTokenThrowsNoContender() async throws {
        try await withHolder(existsNeedsRead: true) { admin, lease in
            let lock = try admin.lock("/jobs")
            let entry = try #require(try await admin.queue(of: lock.path).holder)
            #expect(entry.fencingToken.rawValue == 0)
            let error = await #expect(throws: LockError.self) { try await lock.break(token: entry.fencingToken) }
            guard case .noContender = error else {
                Issue.record("\(error as Any)")
                return
            }
            try lease.checkHeld()
            await lease.release()
        }
    }

    @Test func waitForRemovalDetectsReleaseByUnreadableHolder() async throws {
        try await withHolder(existsNeedsRead: false) { admin, lease in
            let lock = try admin.lock("/jobs")
            let entry = try #require(try await admin.queue(of: lock.path).entry(with: lease.fencingToken))
            async let isGone = admin.waitUntilDeleted(entry, within: .seconds(60))
            // The wait falls back to a watch on the parent's children.
            let session = try #require(admin.currentSession)
            try await waitUntil { session.core.withLock { $0.watches.subscribers > 0 && $0.requests.count == 0 } }
            await lease.release()
            #expect(await isGone)
        }
    }

    /// Even the holder cannot read its znode, so it receives no watch events for it.
    @Test(arguments: recipes, [false, true])
    func holderDetectsDeletionOfItsUnreadableZnode(recipe: Recipe, existsNeedsRead: Bool) async throws {
        let ensemble = MemoryEnsemble(existsNeedsRead: existsNeedsRead)
        try await ensemble.with(MemoryEnsemble.testConfiguration.with(sessionTimeout: .seconds(24))) { client in
            // Create the parent paths with an open ACL first.
            await (try await recipe.acquire(client, DistributedLock.Options())).release()
            var options = DistributedLock.Options()
            options.acl = [ACL([.write, .create, .delete], scheme: "world", id: "anyone")]
            let lease = try await recipe.acquire(client, options)
            // Hold a second lock in the same session, whose znode the heartbeat can check.
            let other = try await client.lock("/another").acquire()
            let events = lease.events
            // The first heartbeat discovers that the znode is unreadable, and later heartbeats leave it out.
            for _ in 0..<2 {
                let until = lease.validUntil
                try await waitUntil(every: .milliseconds(10)) { lease.validUntil > until }
            }
            try await client.delete(lease.node)
            let event = try await within(.seconds(20)) { await first(of: events) { _ in true } }
            #expect(event == .lost(.nodeDeleted))
            try other.checkHeld()
            await other.release()
            await lease.release()
        }
    }

    @Test(arguments: [false, true]) func observerIsNotifiedOfUnreadableLeaderChanges(existsNeedsRead: Bool) async throws
    {
        let ensemble = MemoryEnsemble(existsNeedsRead: existsNeedsRead)
        let (ann, bob) = (try await client("ann", of: ensemble), try await client("bob", of: ensemble))
        try await ensemble.with { anonymous in
            var options = LeaderElection.Options()
            options.acl = [.creator]
            try await anonymous.create(NodePath("/office"), acl: [.loopback])
            let first = try await ann.election("/office", options: options).campaign()
            let second = Task { [options] in try await bob.election("/office", options: options).campaign() }
            try await waitForChildren(of: NodePath("/office"), anonymous, count: 2)
            try await within(.seconds(20)) {
                var leaders = try anonymous.election("/office").leaders.makeAsyncIterator()
                #expect(try await leaders.next()??.node == first.node)
                await first.release()
                let lease = try await second.value
                #expect(try await leaders.next()??.node == lease.node)
                await lease.release()
                #expect(try await leaders.next() == .some(nil))
            }
        }
        await ann.close()
        await bob.close()
    }
}
