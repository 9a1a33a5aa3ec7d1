import TestSupport
import Testing
import ZooKeeperTestKit
import _ZooKeeperMutex

@testable import ZooKeeper
@testable import ZooKeeperLocks

/// A loss first stops the holder, and is reported later. These tests withhold the second step, while one task is inside a
/// reentrant lock's scope and another waits to join it.
@Suite(.lightweight) struct DelayedLossReportTests {
    enum Order: CaseIterable {
        /// The scope ends while the task still waits.
        case outerBodyEndsFirst
        /// The task is admitted, and resumes only after the scope has ended.
        case innerBodyEndsFirst
        /// The lease is released while another thread is about to report the loss.
        case leaseIsReleased
    }

    /// Runs the waiting task, and can keep it from resuming without blocking a thread.
    final class Gate: TaskExecutor {
        private let withheld = Locked<[UnownedJob]?>(nil)

        func enqueue(_ job: consuming ExecutorJob) {
            let job = UnownedJob(job)
            if withheld.withLock({ $0?.append(job) }) == nil { run(job) }
        }

        func close() { withheld.withLock { $0 = [] } }

        func open() { for job in withheld.withLock({ $0.take() }) ?? [] { run(job) } }

        private func run(_ job: UnownedJob) {
            DetachedThread.start("test") { job.runSynchronously(on: self.asUnownedTaskExecutor()) }
        }
    }

    /// Calls `interrupt` in the outer body, and returns the error of the task that waited to join.
    private func errorOfWaiter(
        _ fairness: DistributedLock.Fairness,
        interrupt: (Lease, _ endInnerBody: () async -> Void) async -> Void,
        afterScopeEnded: @escaping @Sendable (Lease) -> Void = { _ in }
    ) async throws -> (any Error)? {
        try await MemoryEnsemble().with { client in
            let lock = try client.lock("/lock", options: .init(isReentrant: true, fairness: fairness))
            let (gate, isInside, mayLeave) = (Gate(), Promise<Void>(), Promise<Void>())
            var waiter: Task<Void, any Error>?
            try? await lock.withLock { lease in
                let scope = try #require(ReentrantScope.innermost.values.first)
                let inner = Task {
                    try await lock.withLock { _ in
                        isInside.resolve(())
                        await mayLeave.value()
                    }
                }
                await isInside.value()
                waiter = Task(executorPreference: gate) { try await lock.withLock { _ in } }
                try await waitUntil {
                    if case .timedOut(ahead: 2) = await scope.admit(as: .exclusive, until: .now) { true } else { false }
                }
                gate.close()
                await interrupt(lease) {
                    mayLeave.resolve(())
                    _ = await inner.result
                }
                Task {
                    try? await waitUntil { scope.lease == nil }
                    afterScopeEnded(lease)
                    mayLeave.resolve(())
                    gate.open()
                }
            }
            if case .failure(let error) = await (try #require(waiter)).result { return error }
            return nil
        }
    }

    @Test(arguments: Order.allCases, [DistributedLock.Fairness.strict, .perProcess(maxConsecutive: 4)])
    func taskThatWaitsToJoinThrowsLost(order: Order, fairness: DistributedLock.Fairness) async throws {
        let error = try await errorOfWaiter(fairness) { lease, endInnerBody in
            lease.holder.stop(because: .leaseExpired)
            if order == .innerBodyEndsFirst { await endInnerBody() }
            guard order == .leaseIsReleased else { return }
            lease.holder.discardLossReport()
            await lease.release()
        }
        guard case LockError.lost(_, .leaseExpired, _)? = error else { return _ = Issue.record("\(error as Any)") }
    }

    @Test func lossAfterTheScopeHasEndedLetsTheTaskAcquireItsOwnLease() async throws {
        let error = try await errorOfWaiter(.strict) { _, _ in
        } afterScopeEnded: {
            $0.holder.endEarly(.leaseExpired)
        }
        #expect(error == nil)
    }
}

extension HeldResource {
    fileprivate func discardLossReport() { _ = withHoldState { $0.takeReport() } }
}
