import TestSupport
import Testing
import _ZooKeeperMutex

@testable import ZooKeeper
@testable import ZooKeeperLocks
@testable import ZooKeeperTestKit

/// Tests a batch whose lease has almost expired when the last response arrives, while the servers are too busy to renew
/// it immediately.
@Suite(.lightweight) struct BatchClaimConfirmTests {
    /// Delays the next multi-operation transaction, then rejects the single-operation writes that would renew the
    /// lease.
    private final class BusyTransport: Transport {
        struct Plan: Sendable {
            var delay: Duration?
            var errorCodes: [ZooKeeperError.Code] = []
        }

        let inner: MemoryTransport
        let plan: Shared

        final class Shared: Sendable {
            let plan = Locked(Plan())
        }

        init(_ inner: MemoryTransport, _ plan: Shared) {
            self.inner = inner
            self.plan = plan
        }

        func open(timeout: Duration, for session: Session) throws(ZooKeeperError) {
            try inner.open(timeout: timeout, for: session)
        }

        func submit(_ request: Request, _ id: RequestID) -> TransportError? {
            guard case .commit(let operations) = request else { return inner.submit(request, id) }
            let (delay, errorCode) = plan.plan.withLock { plan -> (Duration?, ZooKeeperError.Code?) in
                if operations.count == 1, plan.delay == nil, !plan.errorCodes.isEmpty {
                    return (nil, plan.errorCodes.removeFirst())
                }
                guard operations.count > 1 else { return (nil, nil) }
                defer { plan.delay = nil }
                return (plan.delay, nil)
            }
            if let errorCode { return TransportError(code: errorCode, mayBeExecuted: false) }
            guard let delay else { return inner.submit(request, id) }
            let inner = inner
            TimerThread.shared.schedule(at: .now + delay) { _ = inner.submit(request, id) }
            return nil
        }

        func close() { inner.close() }
    }

    @Test func claimRetriesLeaseRenewalAfterTransientErrors() async throws {
        let timeout = Duration.seconds(3)
        var model = EnsembleModel.Configuration()
        model.tick = 150
        let runtime = MemoryRuntime(model)
        let plan = BusyTransport.Shared()
        let client = try await ZooKeeperClient.connect(.quiet("memory:2181", sessionTimeout: timeout)) {
            BusyTransport(MemoryTransport(runtime, root: .root), plan)
        }
        let jobs = try client.batchClaim("/jobs")
        await (try await jobs.claim(["a"], upTo: 1)).release()
        let errorCodes: [ZooKeeperError.Code] = [.throttled, .sessionMoved, .notReadOnly, .connectionLost]
        plan.plan.withLock { $0 = BusyTransport.Plan(delay: timeout * 0.9, errorCodes: errorCodes) }
        let batch = try await jobs.claim(["a"], upTo: 1, timeout: .seconds(30))
        #expect(batch.isHeld)
        #expect(batch.items.map(\.attempt) == [1])
        // The claim encountered every injected error.
        #expect(plan.plan.withLock { $0.errorCodes } == [])
        await batch.release()
        #expect(try await jobs.entries().isEmpty)
        await client.close()
    }
}
