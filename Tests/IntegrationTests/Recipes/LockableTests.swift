import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// These tests need no server. They belong to this target because, like most applications, it is compiled without the
/// library's upcoming features.
@Suite(.lightweight) struct LockableTests {
    private struct FakeLock: Lockable {
        struct Grant: LockLease {
            let fencingToken = FencingToken(rawValue: 7)
            let releases: Recorder<Int>
            func checkHeld() {}
            func release() { _ = releases.append(1) }
        }

        let releases = Recorder<Int>()
        func acquireLease(timeout: Duration?) -> Grant { Grant(releases: releases) }
    }

    private struct Wrapper: Lockable {
        let lock: DistributedLock
        func acquireLease(timeout: Duration?) async throws -> Lease { try await lock.acquire(timeout: timeout) }
    }

    private actor Shop {
        var tokens: [FencingToken] = []

        func sell(generic lock: some Lockable) async throws {
            try await lock.withLock { lease in
                assertIsolated()
                try lease.checkHeld()
                tokens.append(lease.fencingToken)
            }
        }

        func sell(existential lock: any Lockable) async throws -> Int? {
            try await lock.withLock(timeout: .seconds(30)) { lease in
                assertIsolated()
                tokens.append(lease.fencingToken)
            }
            return try await lock.withLockIfAvailable { _ in tokens.count }
        }
    }

    @Test func doubleRunsBodiesOnTheCallersActorAndReleasesEachLease() async throws {
        let (shop, lock) = (Shop(), FakeLock())
        try await shop.sell(generic: lock)
        #expect(try await shop.sell(existential: lock) == 2)
        #expect(await shop.tokens == [FencingToken(rawValue: 7), FencingToken(rawValue: 7)])
        let innerTimeout = LockError.timedOut(.root, ahead: nil, holder: nil)
        await #expect(throws: innerTimeout) {
            _ = try await lock.withLockIfAvailable { _ -> Int in throw innerTimeout }
        }
        #expect(lock.releases.all.count == 4)
    }

    /// An overload in an extension of the protocol could force this call to be awaited.
    @Test func synchronousDoubleCanBeCalledWithoutAwait() async {
        #expect(FakeLock().acquireLease(timeout: nil).fencingToken == FencingToken(rawValue: 7))
    }

    @Test func eachRecipeIsUnavailableWhileAConflictingLeaseIsHeld() async throws {
        try await MemoryEnsemble().with { client in
            let (lock, shared) = (try client.lock("/lock"), try client.readWriteLock("/shared"))
            let semaphore = try client.semaphore("/semaphore", permits: 1)
            let pairs: [(any Lockable<Lease>, any Lockable)] = [
                (lock, lock), (shared.readLock, shared.writeLock), (shared.writeLock, shared.readLock),
                (semaphore, semaphore),
                (try client.multiLock(["/other", "/lock"]), lock), (lock, try client.multiLock(["/other", "/lock"])),
            ]
            for (held, blocked) in pairs {
                let lease = try await held.acquireLease(timeout: nil)
                let whileHeld = try await blocked.withLockIfAvailable { _ in 1 }
                #expect(whileHeld == nil)
                await lease.release()
                let shop = Shop()
                try await shop.sell(generic: blocked)
                #expect(try await shop.sell(existential: blocked) == 2)
            }
        }
    }

    @Test func reentrantLockJoinsTheOuterLeaseThroughTheProtocol() async throws {
        try await MemoryEnsemble().with { client in
            let lock: any Lockable<Lease> = try client.lock("/lock", options: .init(isReentrant: true))
            let isSameNode = try await lock.withLock { outer in
                try await lock.withLockIfAvailable { inner in inner.node == outer.node }
            }
            #expect(isSameNode == true)
        }
    }

    @Test func wrapperOfARealLockCancelsItsBodyWhenTheLeaseIsLost() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { client in
            let wrapper = Wrapper(lock: try client.lock("/lock"))
            let error = await #expect(throws: LockError.self) {
                try await wrapper.withLock { _ in
                    try await ensemble.expireSession(of: client)
                    try await Task.sleep(for: .seconds(30))
                }
            }
            let isLoss = if case .lost = error { true } else { false }
            #expect(isLoss)
        }
    }
}
