import ZooKeeper
import _ZooKeeperMutex

/// Keeps a caller's cancellation from work that has begun, because other callers need its result.
final class CancellationShield: Sendable {
    private enum Stage { case preparing, working, cancelled, enclosingLockLost }

    private struct State {
        var stage: Stage = .preparing
        /// Set while the work is running.
        var body: RunningBody?
        var lossOfCancellers: EnclosingLoss?
    }

    private let lease: Lease
    private let state: Locked<State> = Locked(State())

    init(for lease: Lease) { self.lease = lease }

    /// Runs `work` in the lease's body, unless the caller has already been cancelled.
    ///
    /// Once the work has begun, the shield keeps that cancellation from it. This method must therefore cancel the work
    /// itself if a lock that encloses the call is lost.
    func run<Value>(_ work: () async throws -> Value) async throws -> Value {
        let bodies = RunningBody.enclosing
        let body = bodies.last?.body
        let mayBegin = state.withLock { state in
            guard state.stage == .preparing else { return false }
            state = State(stage: .working, body: body)
            return true
        }
        guard mayBegin else { throw CancellationError() }
        defer {
            let lossOfCancellers = state.withLock { state in
                state.body = nil
                return state.lossOfCancellers.take()
            }
            lossOfCancellers?.end()
        }

        // The work may use a resource that an enclosing lock protects.
        let enclosingLoss = EnclosingLoss(in: bodies, under: [], ignoring: lease)?.stopping { body?.cancel() }
        defer { enclosingLoss?.end() }

        // A body that has only started the calling task may not depend on the work. Its loss therefore stops the work
        // only if the calling task is cancelled too, whether before or after the loss. The same applies to a watchdog's
        // closure, which a loss does not cancel.
        let distantLoss = EnclosingLoss(in: bodies, under: Watchdog.enclosing, ignoring: lease, includingStarters: true)
        distantLoss?.stopping { [self] in
            let previous = state.withLock { exchange(&$0.stage, with: .enclosingLockLost) }
            let isCallerCancelled = previous == .cancelled
            if isCallerCancelled { body?.cancel() }
        }
        defer { distantLoss?.end() }
        return try await work()
    }

    /// Records the caller's cancellation, and returns whether the body continues because other callers need its result.
    /// Call this from the cancellation handler.
    func absorbsCancellation() -> Bool {
        let (previous, body) = state.withLock { (exchange(&$0.stage, with: .cancelled), $0.body) }
        // The stage is not `working` if the work has not begun, or if an enclosing lock has been lost. The cancellation
        // then takes effect.
        guard previous == .working else { return false }
        if let body { stopAtLossOfCancellers(body) }
        return true
    }

    /// Cancels `body` if a body that has cancelled the caller loses its lock. A detached task does not know the bodies
    /// around it, but a body that cancels it evidently controls its work.
    private func stopAtLossOfCancellers(_ body: RunningBody) {
        let loss = EnclosingLoss(
            in: RunningBody.cancellers, under: Watchdog.enclosing, ignoring: lease, includingStarters: true)
        loss?.stopping { body.cancel() }
        let hasWorkEnded = state.withLock { state in
            if state.body != nil { state.lossOfCancellers = loss }
            return state.body == nil
        }
        if hasWorkEnded { loss?.end() }
    }
}
