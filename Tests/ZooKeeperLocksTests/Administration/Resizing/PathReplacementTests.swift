import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit

@testable import ZooKeeperLocks

/// Tests that replace a path to change its permit or stripe count. The client that does so must hold all permits or
/// stripes until its transaction commits.
@Suite(.lightweight) struct PathReplacementTests {
    @Test func replacementWithLostLeaseLeavesOtherHoldersIntact() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { other in
            try await ensemble.with { client in
                let semaphore = try client.semaphore("/s", permits: 2)
                let lease = try await semaphore.acquire(permits: 2)
                try await other.delete(lease.node)
                let otherLease = try await other.semaphore("/s", permits: 2).acquire()
                let replacement = PathReplacement(
                    path: semaphore.path, client: client, data: ParentData.semaphore(3), lease: lease)
                let error = await #expect(throws: LockError.self) { try await replacement.run(.unlimited) }
                #expect(error == .lost(semaphore.path, .nodeDeleted, token: lease.fencingToken))
                try await otherLease.proveHeld()
                await otherLease.release()
                await lease.release()
            }
        }
    }

    @Test func nonContenderChildFailsResizeAndIsNamedInError() async throws {
        try await MemoryEnsemble().with { client in
            try await client.semaphore("/s", permits: 2).withPermits { _ in }
            try await client.create(NodePath("/s/notes"))
            let error = await #expect(throws: LockError.self) { try await client.changePermits(of: "/s", to: 3) }
            #expect(error?.session?.code == .notEmpty)
            #expect("\(error as Any)".contains("notes"))
            try await client.semaphore("/s", permits: 2).withPermits(2) { _ in }
        }
    }

    /// A resize creates the stripes that have not been used yet, and must give them the same restricted ACL.
    @Test func resizeDoesNotCreateStripesWithOpenACL() async throws {
        var configuration = MemoryEnsemble.testConfiguration
        configuration.credentials = [.digest(user: "ann", password: "secret")]
        try await MemoryEnsemble().with(configuration) { ann in
            var options = StripedLock.Options()
            options.acl = [.creator]
            let orders = try ann.stripedLock("/orders", stripes: 4, options: options)
            let held = try await orders.acquire(["a"])
            await #expect(throws: LockError.self) {
                try await ann.changeStripes(of: "/orders", to: 8, timeout: .milliseconds(50))
            }
            for stripe in try await ann.children(orders.path) {
                let acl = try await ann.acl(of: orders.path.appending(stripe)).acl
                #expect(!acl.contains(.open), "\(stripe)")
            }
            await held.release()
        }
    }

    @Test func resizeWithZeroTimeoutSucceedsOnIdlePath() async throws {
        try await MemoryEnsemble().with { client in
            for permits in 1...3 { try await client.changePermits(of: "/s", to: permits, timeout: .zero) }
            #expect(ParentData(try await client.get(NodePath("/s")).data).permits == 3)
        }
    }

    /// A client that reserves permits reads the permit count and writes it back conditionally on the version it read,
    /// so the replaced path must never reuse a version.
    @Test func conditionalWriteOfStalePermitCountFailsAfterResize() async throws {
        try await MemoryEnsemble().with { client in
            let path = try NodePath("/s")
            try await client.changePermits(of: path.string, to: 2)
            for permits in 3...5 {
                let (previous, stat) = try await client.get(path)
                try await client.changePermits(of: path.string, to: permits)
                await expect(.badVersion) { try await client.set(path, data: previous, version: stat.version) }
                #expect(ParentData(try await client.get(path).data).permits == permits)
            }
        }
    }

    /// The path may already store the target count while an abandoned rollout still has permits reserved. A matching
    /// count therefore does not show that the transaction committed.
    @Test func preexistingPermitCountIsNotMistakenForCommittedReplacement() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { client in
            let old = try client.semaphore("/s", permits: 3)
            try await old.withPermits { _ in }
            try await client.semaphore("/s", permits: 1, replacing: 3).withPermits { _ in }
            let lease = try await LockQueue(
                old.path, client: client, configuration: .init(), policy: .allPermits(of: 3), operation: "semaphore"
            ).acquire(following: .unlimited, file: #fileID, line: #line)
            let replacement = PathReplacement(
                path: old.path, client: client, data: ParentData.semaphore(3), lease: lease)
            // Expiring the session ends the lease before anything has been written.
            try await ensemble.expireSession(of: client)
            let loss = ZooKeeperError(.connectionLost, operation: "commit", path: old.path)
            #expect(try await !replacement.isDone(after: loss, .unlimited))
            await lease.release()
            try await client.changePermits(of: "/s", to: 3)
            try await old.withPermits(3, timeout: .seconds(600)) { _ in }
        }
    }
}
