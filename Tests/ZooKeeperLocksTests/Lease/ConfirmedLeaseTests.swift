import TestSupport
import Testing
import ZooKeeperLocks
import ZooKeeperTestKit
import _ZooKeeperMutex

@testable import ZooKeeper

/// A holder that requires a confirmed lease never relies on a provisional one.
@Suite(.lightweight, .toleratesSchedulingDelay(upTo: .milliseconds(100))) struct ConfirmedLeaseTests {
    private static let timeout = Duration.seconds(4)

    private func acquire(_ kind: LeaseEndTests.LeaseKind, _ client: ZooKeeperClient) async throws -> Lease {
        var options = DistributedLock.Options()
        options.waitsForConfirmedLease = true
        if kind == .turn { options.fairness = .perProcess(maxConsecutive: 10) }
        return kind == .severalLocks
            ? try await client.multiLock(["/lock", "/other"], options: options).acquire()
            : try await client.lock("/lock", options: options).acquire()
    }

    /// The handshake is recent enough to confirm a short lease, and the first write yields a longer but provisional
    /// one.
    @Test func firstWriteOfASessionDoesNotConfirmTheLease() async throws {
        try await MemoryEnsemble().with(MemoryEnsemble.testConfiguration.with(sessionTimeout: Self.timeout)) { client in
            try await Task.sleep(for: Self.timeout * 0.7)
            let lease = try await acquire(.lock, client)
            let until = lease.validUntil
            let confirmed = try #require(client.keeper.currentSession?.leaseValidity.confirmedUntil)
            #expect(until - confirmed.instant < .milliseconds(1))
            #expect(until - .now > Self.timeout / 3, .timing)
            await lease.release()
        }
    }

    @Test(arguments: LeaseEndTests.LeaseKind.allCases)
    func provisionalExtensionDoesNotApplyToAConfirmedLease(kind: LeaseEndTests.LeaseKind) async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with(MemoryEnsemble.testConfiguration.with(sessionTimeout: Self.timeout)) { client in
            let (lease, other) = (try await acquire(kind, client), try await client.lock("/plain").acquire())
            let (events, otherEvents) = (lease.events, other.events)
            let session = try #require(client.keeper.currentSession)
            try await ensemble.disconnect(client)
            _ = await first(of: client.states) { $0 != .connected }
            // Simulate a connection on which a read completed long before the only quorum write.
            session.core.withLock { [now = Uptime.now, timeout = Self.timeout] core in
                core.lease.clock = LeaseClock(timeout: timeout)
                core.lease.clock.recordNoConnection(at: now - timeout * 0.7)
                core.lease.connected(timeout: timeout)
                core.lease.recordResponse(from: now - timeout * 0.4, to: now - timeout * 0.4, isQuorumWrite: false)
                core.lease.recordResponse(from: now, to: now, isQuorumWrite: true)
            }
            try other.checkHeld()
            #expect(other.validUntil - lease.validUntil > Self.timeout / 4)
            _ = await first(of: events) { $0 == .lost(.leaseExpired) }
            #expect(ContinuousClock.now < lease.validUntil, .timing)
            #expect(other.isHeld, .timing)
            _ = await first(of: otherEvents) { $0 == .lost(.leaseExpired) }
            #expect(ContinuousClock.now < other.validUntil, .timing)
            await lease.release()
            await other.release()
        }
    }
}
