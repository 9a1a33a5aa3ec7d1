import Logging
import ZooKeeper
import _ZooKeeperMutex

/// Keeps a caller's cancellation from work that has begun, because other callers need its result.
final class CancellationShield: Sendable {
    private enum Stage { case preparing, working, cancelled, enclosingLockLost }

    /// How long work without a `maximumHold` may continue after its caller was cancelled. Only tests change it.
    @TaskLocal static var limit: Duration = .seconds(60)

    private let lease: Lease
    private let limit: Duration = CancellationShield.limit
    private let stage: Locked<Stage> = Locked(.preparing)

    init(for lease: Lease) { self.lease = lease }

    /// Runs `work` in the lease's body, unless the caller has already been cancelled.
    ///
    /// Once the work has begun, the shield keeps that cancellation from it. This method must therefore cancel the work
    /// itself if a lock that encloses the call is lost.
    func run<Value>(_ work: () async throws -> Value) async throws -> Value {
        let mayBegin = stage.withLock { stage in
            if stage == .preparing { stage = .working }
            return stage == .working
        }
        guard mayBegin else { throw CancellationError() }

        // The work may use a resource that an enclosing lock protects.
        let bodies = RunningBody.enclosing
        let body = bodies.last?.body
        let enclosingLoss = EnclosingLoss(in: bodies, under: [], ignoring: lease)?.stopping { body?.cancel() }
        defer { enclosingLoss?.end() }

        // A body that has only started the calling task may not depend on the work. Its loss therefore stops the work
        // only if the calling task is cancelled too, whether before or after the loss. The same applies to a watchdog's
        // closure, which a loss does not cancel.
        let distantLoss = EnclosingLoss(in: bodies, under: Watchdog.enclosing, ignoring: lease, includingStarters: true)
        distantLoss?.stopping { [self] in
            let previous = stage.withLock { exchange(&$0, with: .enclosingLockLost) }
            let isCallerCancelled = previous == .cancelled
            if isCallerCancelled { body?.cancel() }
        }
        defer { distantLoss?.end() }
        return try await work()
    }

    /// Records the caller's cancellation, and returns whether the body continues because other callers need its result.
    func absorbsCancellation() -> Bool {
        let previous = stage.withLock { exchange(&$0, with: .cancelled) }
        // The stage is not `working` if the work has not begun, or if an enclosing lock has been lost. The cancellation
        // then takes effect.
        guard previous == .working else { return false }

        // The caller can no longer stop work that hangs, so the hold needs a limit.
        if lease.contender.configuration.maximumHold == nil {
            lease.contender.limitHold(to: limit, forcesRelease: false)
            _ = lease.holder.onLoss { [client = lease.client, path = lease.path] reason in
                guard reason == .heldTooLong else { return }
                client.reportLimited(
                    .warning,
                    "a RunOnce body was still running a minute after its caller was cancelled; set maximumHold or report progress",
                    metadata: ["zookeeper.lock.path": "\(path)"])
            }
        }
        return true
    }
}
