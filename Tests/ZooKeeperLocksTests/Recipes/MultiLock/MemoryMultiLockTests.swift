import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// Tests multi-locks against an in-memory ensemble, which can drop responses on demand.
@Suite(.lightweight) struct MemoryMultiLockTests {
    private static let paths = ["/a", "/b", "/c"]

    private func waitForEmptyQueues(_ locks: MultiLock) async throws {
        for path in locks.paths { try await waitForChildren(of: path, locks.client, count: 0) }
    }

    @Test func bodyRunsOnlyIfAllLocksAreFree() async throws {
        try await MemoryEnsemble().with { client in
            let locks = try client.multiLock(Self.paths)
            let taken = try await client.lock("/b").acquire()
            #expect(
                try await locks.withLocksIfAvailable { _ in Issue.record("the body ran while a lock was taken") } == nil
            )
            for path in locks.paths { try await waitForChildren(of: path, client, count: path == taken.path ? 1 : 0) }
            await taken.release()
            let token = try await locks.withLocksIfAvailable { lease in
                for path in locks.paths {
                    let holder = try await client.queue(of: path).holder
                    #expect(holder?.fencingToken == lease.fencingToken)
                }
                return lease.fencingToken
            }
            #expect(try #require(token) > taken.fencingToken)
            try await waitForEmptyQueues(locks)
        }
    }

    /// `withLocksIfAvailable` returns `nil` only if one of its own locks is taken, not if the body times out on another
    /// lock.
    @Test func timeoutThrownByBodyIsPropagated() async throws {
        try await MemoryEnsemble().with { client in
            let other = try client.lock("/other")
            let taken = try await other.acquire()
            let error = await #expect(throws: LockError.self) {
                try await client.multiLock(Self.paths).withLocksIfAvailable { _ in
                    try await other.withLock(timeout: busyTimeout) { _ in }
                }
            }
            if case .timedOut(other.path, _, _) = error {} else { Issue.record("\(error as Any)") }
            await taken.release()
        }
    }

    /// The creates succeed but the response is lost. The contender must find its existing znodes instead of creating
    /// duplicates.
    @Test func lostCreateResponseDoesNotBlockAnyQueue() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { client in
            let locks = try client.multiLock(Self.paths)
            try await locks.withLocks { _ in }
            for _ in 0..<20 {
                try await ensemble.dropNextReply(of: client)
                let lease = try await locks.acquire(timeout: .seconds(600))
                for path in locks.paths {
                    let tokens = try await client.queue(of: path).entries.map(\.fencingToken)
                    #expect(tokens == [lease.fencingToken])
                }
                await lease.release()
                try await waitForEmptyQueues(locks)
            }
        }
    }

    @Test func lostReleaseResponseLeavesNoZnodes() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { client in
            let locks = try client.multiLock(Self.paths)
            for _ in 0..<20 {
                let lease = try await locks.acquire(timeout: .seconds(600))
                try await ensemble.dropNextReply(of: client)
                await lease.release()
                try await waitForEmptyQueues(locks)
            }
        }
    }

    @Test func expiryCancelsTheBody() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { client in
            let locks = try client.multiLock(Self.paths)
            let tokens = Recorder<FencingToken>()
            let error = await #expect(throws: LockError.self) {
                try await locks.withLocks { lease in
                    tokens.append(lease.fencingToken)
                    try await ensemble.expireSession(of: client)
                    try await Task.sleep(for: .seconds(60))
                }
            }
            let token = try #require(tokens.all.first)
            #expect(error == .lost(locks.paths[0], .sessionExpired, token: token))
        }
    }

    @Test func holderIsNotifiedOfRevocationRequest() async throws {
        try await MemoryEnsemble().with { client in
            let locks = try client.multiLock(Self.paths)
            let lease = try await locks.acquire()
            let events = lease.events
            _ = try await client.lock("/c").revoke(reason: "deploying")
            let event = await first(of: events) { if case .revocationRequested = $0 { true } else { false } }
            #expect(event != nil && lease.revocation?.reason == "deploying")
            await lease.release()
            try await waitForEmptyQueues(locks)
        }
    }

    @Test func exceedingMaximumHoldLosesAllLocks() async throws {
        try await MemoryEnsemble().with { client in
            var options = MultiLock.Options()
            options.maximumHold = .seconds(1)
            let locks = try client.multiLock(Self.paths, options: options)
            let lease = try await locks.acquire()
            let next = try await client.multiLock(Self.paths.reversed()).acquire(timeout: .seconds(600))
            #expect(!lease.isHeld && next.fencingToken > lease.fencingToken)
            #expect(throws: LockError.lost(locks.paths[0], .heldTooLong, token: lease.fencingToken)) {
                try lease.checkHeld()
            }
            await next.release()
            try await waitForEmptyQueues(locks)
        }
    }
}
