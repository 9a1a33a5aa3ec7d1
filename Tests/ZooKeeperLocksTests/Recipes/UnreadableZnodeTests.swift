import Locking
import TestSupport
import Testing
import ZooKeeperLocks
import ZooKeeperTestKit

@testable import ZooKeeper

/// Services that keep their znodes to themselves, in one queue: the servers tell none of them that another's znode is gone.
@Suite(.light) struct UnreadableZnodeTests {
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
            candidate.waitsForConfirmedLease = false
            return try await client.election("/jobs", options: candidate).campaign()
        },
    ]

    private func client(_ user: String, of ensemble: MemoryEnsemble) async throws -> ZooKeeperClient {
        var configuration = MemoryEnsemble.configuration
        configuration.credentials = [.digest(user: user, password: user)]
        return try await ensemble.connect(configuration)
    }

    private static let secretive: DistributedLock.Options = {
        var options = DistributedLock.Options()
        options.acl = [.creator]
        return options
    }()

    @Test(arguments: recipes, [false, true])
    func everybodyIsServedInOrder(recipe: Recipe, existsNeedsRead: Bool) async throws {
        let ensemble = MemoryEnsemble(existsNeedsRead: existsNeedsRead)
        var clients: [ZooKeeperClient] = []
        for user in ["ann", "bob", "cid", "dan"] { clients.append(try await client(user, of: ensemble)) }
        let path = try NodePath(recipe.path)
        // The paths are open to everybody.
        await (try await recipe.acquire(clients[0], DistributedLock.Options())).release()
        let order = Recorder<Int>()
        // The sessions go on all the while: nobody is helped by their end.
        try await within(.seconds(20)) { [clients] in
            let held = try await recipe.acquire(clients[0], Self.secretive)
            try await withThrowingTaskGroup { group in
                for (number, client) in clients.enumerated().dropFirst() {
                    group.addTask {
                        let lease = try await recipe.acquire(client, Self.secretive)
                        order.append(number)
                        await lease.release()
                    }
                    try await untilChildren(of: path, clients[0], count: number + 1)
                }
                #expect(order.all.isEmpty)
                await held.release()
                try await group.waitForAll()
            }
        }
        #expect(order.all == [1, 2, 3])
        try await expectNobodyLeft(at: path, clients[0])
        for client in clients { await client.close() }
    }

    /// One who waits has done nothing wrong when another task of the process presents a credential that is refused.
    @Test(arguments: recipes) func whoWaitsGoesOnAfterARefusedCredential(recipe: Recipe) async throws {
        let ensemble = MemoryEnsemble(tickTime: .milliseconds(100))
        var configuration = MemoryEnsemble.configuration
        configuration.sessionTimeout = .seconds(1)
        try await ensemble.with(configuration) { holder in
            let held = try await recipe.acquire(holder, DistributedLock.Options())
            let client = try await ensemble.connect(configuration)
            let waiter = Task { try await recipe.acquire(client, DistributedLock.Options()) }
            let path = try NodePath(recipe.path)
            try await untilChildren(of: path, holder, count: 2)
            // It waits once it has seen who is ahead.
            let session = try #require(client.keeper.currentSession)
            while session.core.withLock({ $0.watches.subscribers == 0 }), !Task.isCancelled { await Task.yield() }
            await expect(.authenticationFailed) {
                try await client.authenticate(Credential(scheme: "unknown", data: [1]))
            }
            await held.release()
            try await within(.seconds(20)) { await (try await waiter.value).release() }
            await client.close()
        }
    }

    /// Its own znode would be in the way of the next.
    @Test func whoMayNotDeleteIsToldSoTheSecondTime() async throws {
        let ensemble = MemoryEnsemble()
        let admin = try await client("ann", of: ensemble)
        let everybody = ACL([.read, .create], scheme: "world", id: "anyone")
        for path in ["/jobs", "/other"] { try await admin.create(NodePath(path), acl: [.creator, everybody]) }
        var options = DistributedLock.Options()
        options.acl = [.creator, everybody]
        try await admin.semaphore("/exports", permits: 2, options: options).withPermits { _ in }
        try await ensemble.with { client in
            try await within(.seconds(20)) {
                await (try await client.lock("/jobs").acquire()).release()
                let error = await #expect(throws: LockError.self) { try await client.lock("/jobs").acquire() }
                #expect(error?.session?.code == .notAuthorized)
                #expect("\(error as Any)".contains("'delete' on /jobs"))
                await #expect(throws: LockError.self) { try await client.multiLock(["/other", "/jobs"]).acquire() }
                // Where nobody waits for readers, nothing is in the way.
                for _ in 0..<2 { try await client.readWriteLock("/other").readLock.withLock { _ in } }
                await #expect(throws: LockError.self) { try await client.readWriteLock("/other").writeLock.acquire() }
                let exports = try client.semaphore("/exports", permits: 2)
                for _ in 0..<2 { await (try await exports.acquire()).release() }
                await #expect(throws: LockError.self) { try await exports.acquire() }
                // Somebody else clears up.
                let jobs = try NodePath("/jobs")
                for name in try await admin.children(jobs) { try await admin.delete(jobs.appending(name)) }
                await (try await client.lock("/jobs").acquire()).release()
            }
        }
        await admin.close()
    }

    /// Behind two whose znodes may not be read, of whom one gives up, and the other turns from a writer into a reader.
    @Test func aReaderIsLetInByADowngrade() async throws {
        let ensemble = MemoryEnsemble()
        let (ann, bob) = (try await client("ann", of: ensemble), try await client("bob", of: ensemble))
        try await ensemble.with { nobody in
            await (try await nobody.readWriteLock("/table").writeLock.acquire()).release()
            try await within(.seconds(20)) {
                let path = try NodePath("/table")
                let lease = try await ann.readWriteLock("/table", options: Self.secretive).writeLock.acquire()
                let second = Task { try await bob.readWriteLock("/table", options: Self.secretive).writeLock.acquire() }
                try await untilChildren(of: path, nobody, count: 2)
                async let reader = nobody.readWriteLock("/table").readLock.acquire()
                try await untilChildren(of: path, nobody, count: 3)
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
            try await admin.create(NodePath("/jobs"))
            let lease = try await ann.lock("/jobs", options: Self.secretive).acquire()
            try await body(admin, lease)
        }
        await ann.close()
    }

    /// The right to delete on the lock's path is enough to take it away.
    @Test(arguments: [false, true]) func whoMayNotReadAHolderCanBreakIt(existsNeedsRead: Bool) async throws {
        try await withHolder(existsNeedsRead: existsNeedsRead) { admin, lease in
            var events = lease.events.makeAsyncIterator()
            let holder = try #require(try await admin.queue(of: NodePath("/jobs")).holder)
            #expect(holder.node == lease.node && holder.owner == nil)
            #expect(try await admin.break(holder))
            #expect(await events.next() == .lost(.nodeDeleted))
            #expect(try await admin.break(holder) == false)
        }
    }

    /// No token names a contender that may not be read: there may be several, and another one may hold by then.
    @Test func nobodyIsBrokenByATokenThatIsNotKnown() async throws {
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

    @Test func whoMayNotBeReadHasTimeToGoByItself() async throws {
        try await withHolder(existsNeedsRead: false) { admin, lease in
            let lock = try admin.lock("/jobs")
            let entry = try #require(try await admin.queue(of: lock.path).entry(with: lease.fencingToken))
            async let isGone = admin.isGone(entry, within: .seconds(60))
            try await Task.sleep(for: .milliseconds(50))
            await lease.release()
            #expect(await isGone)
        }
    }

    /// Nor may the holder read it, so no watch tells it anything.
    @Test(arguments: recipes, [false, true])
    func aHolderIsToldThatAZnodeIsGoneThatNobodyMayRead(recipe: Recipe, existsNeedsRead: Bool) async throws {
        let ensemble = MemoryEnsemble(existsNeedsRead: existsNeedsRead)
        try await ensemble.with { client in
            // The paths are open to everybody.
            await (try await recipe.acquire(client, DistributedLock.Options())).release()
            var options = DistributedLock.Options()
            options.acl = [ACL([.write, .create, .delete], scheme: "world", id: "anyone")]
            let lease = try await recipe.acquire(client, options)
            // Beside one that can be proven.
            let other = try await client.lock("/another").acquire()
            let events = lease.events
            // The first proof finds out that it may not be read; the next ones do without it.
            for _ in 0..<2 {
                let until = lease.validUntil
                while lease.validUntil <= until { try await Task.sleep(for: .milliseconds(10)) }
            }
            try await client.delete(lease.node)
            let event = try await within(.seconds(20)) { await first(of: events) { _ in true } }
            #expect(event == .lost(.nodeDeleted))
            try other.checkHeld()
            await other.release()
            await lease.release()
        }
    }

    @Test(arguments: [false, true]) func whoLooksOnIsToldOfTheNextLeader(existsNeedsRead: Bool) async throws {
        let ensemble = MemoryEnsemble(existsNeedsRead: existsNeedsRead)
        let (ann, bob) = (try await client("ann", of: ensemble), try await client("bob", of: ensemble))
        try await ensemble.with { nobody in
            var options = LeaderElection.Options()
            options.acl = [.creator]
            try await nobody.create(NodePath("/office"))
            let first = try await ann.election("/office", options: options).campaign()
            let second = Task { [options] in try await bob.election("/office", options: options).campaign() }
            try await untilChildren(of: NodePath("/office"), nobody, count: 2)
            try await within(.seconds(20)) {
                var leaders = try nobody.election("/office").leaders.makeAsyncIterator()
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
