import Logging
import ZooKeeper

/// What a lease belongs to: a contender, or one turn with a contender that the tasks of a process share.
protocol LeaseHolder: Tenured where Event == LeaseEvent {
    var contender: Contender { get }

    /// Returns why the lease was lost, even if nobody has been told yet; `nil` if it was not lost.
    ///
    /// - Parameter stage: How far the body has come, if that has changed.
    func lossByNow(_ stage: BodyStage?) -> LossReason?

    /// Starts the release. Returns `false` if it was started before.
    @discardableResult func requestRelease() -> Bool

    /// Releases, and waits up to a second for the clean-up if there is any to wait for.
    func release() async
}

extension LeaseHolder {
    /// Tells everybody of a loss, and releases what is left of the lock when the lease is over.
    func lost(_ reason: LossReason) {
        if let session = contender.session { onRelease(session.delayShutdownForStoppingHolder()) }
        tellLoss(reason)
        cleanUp(after: reason, validUntil: contender.validUntil) { $0.requestRelease() }
    }

    /// Reports a body that still runs when its time to stop is over, although its lease was lost. Its work may clash
    /// with that of the next holder, and somebody should know.
    ///
    /// The end of the lease may have passed already, since a process that was stopped, or a machine that was asleep,
    /// learns of the loss only afterwards. The body then has another second.
    func watchOverrun(origin: (file: String, line: Int)) {
        TimerThread.shared.schedule(at: max(contender.validUntil, .now + Self.timeToStop)) { [weak self] in
            guard let self, withTenure(\.bodyStage) == .running else { return }
            contender.client.configuration.logger.report(
                .error, "the body of a withLock still runs although its lease is over: it ignores its cancellation",
                metadata: [
                    "zookeeper.lock.path": "\(contender.path)",
                    "zookeeper.lock.acquired": "\(origin.file):\(origin.line)",
                ])
        }
    }
}
