import Logging
import ZooKeeper

/// The object that backs a lease: a contender, or one turn on a contender that the tasks of a process share.
protocol LeaseHolder: HeldResource where Event == LeaseEvent {
    var contender: Contender { get }
    /// The lease's token and the time at which it began, or `nil` before the grant.
    var grant: (token: FencingToken, time: Uptime)? { get }

    /// Returns the reason why the lease was lost, even if the loss has not been reported yet, or `nil` if it was not
    /// lost.
    ///
    /// - Parameter stage: The body's new stage, if it has changed.
    func currentLoss(_ stage: BodyStage?) -> LossReason?

    /// Starts the release. Returns `false` if it has already been started.
    @discardableResult func requestRelease() -> Bool

    /// Releases the lock, and waits up to one second for the cleanup if any is needed.
    func release() async

    /// Makes the last running watchdog release the lock. Returns `false` if the caller must do so itself.
    ///
    /// It is a requirement so that the compiler specializes it for each type.
    func leaveReleaseToWatchdogs() -> Bool
}

extension LeaseHolder {
    var validUntil: ContinuousClock.Instant { contender.validUntil }

    func releaseUncollected() { requestRelease() }

    func recordLoss(_ reason: LossReason) -> Bool { withHoldState { $0.recordLoss(reason) } }

    /// Notifies all listeners of a loss, unless the hold has already ended.
    func handleLoss(_ reason: LossReason) {
        _ = recordLoss(reason)
        finishLoss()
    }

    /// Finishes the loss of a lease, and arranges for any remaining znodes to be deleted once it has expired.
    func finishLossOfLease() {
        let reason = performLossSteps { reason in
            if let session = contender.session { onRelease(session.delayShutdownForStoppingHolder()) }
            logLoss(reason)
        }
        if let reason { cleanUp(after: reason) { $0.requestRelease() } }
    }

    private func logLoss(_ reason: LossReason) {
        let configuration = contender.configuration
        guard let (token, time) = grant, !configuration.isHousekeeping else { return }
        contender.client.report(
            LostHold(
                path: contender.path, reason: reason, token: token, grantTime: time, recipe: configuration.recipe,
                name: configuration.metricsName, label: configuration.label, count: contender.driver.paths.count,
                context: logContext))
    }

    /// Logs an error if a body is still running when the time to stop after a loss has elapsed, because its work may
    /// conflict with that of the next holder.
    ///
    /// The lease may already have expired, because a paused process or a suspended machine detects the loss only after
    /// it resumes. In that case, the body gets one more second to stop.
    func scheduleOverrunCheck(origin: CallSite) {
        TimerThread.shared.schedule(at: max(contender.validUntil, .now + Self.stopGracePeriod)) { [weak self] in
            guard let self, withHoldState(\.bodyStage) == .running else { return }
            contender.client.reportLimited(
                .error, "a withLock body is still running after its lease expired because it ignores its cancellation",
                context: logContext,
                metadata: origin.annotating(["zookeeper.lock.path": "\(contender.path)"]))
        }
    }
}
