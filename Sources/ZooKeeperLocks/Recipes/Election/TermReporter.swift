import Logging
import ZooKeeper

#if MetricsSupport
internal import CoreMetrics
#endif

/// Writes the log messages and the leader gauge of one candidate.
struct TermReporter: Sendable {
    private let path: NodePath
    private let logger: Logger
    #if MetricsSupport
    private let isLeader: MetricsBackend.Flag?
    #endif

    /// Creates the gauge, which therefore exists from the moment that the candidate joins the election.
    init(_ election: LeaderElection) {
        path = election.path
        logger = election.client.configuration.logger
        #if MetricsSupport
        isLeader = (election.client.metricsBackend ?? .current)?.flag("zookeeper.election.leader", path: path)
        #endif
    }

    /// Reports a term until it ends. Like that of any other lock, its loss is logged by ``LossLog``.
    ///
    /// - Parameter resignsOnRequest: Whether the election itself ends the term after a revocation request.
    func reportTerm(of lease: Lease, resignsOnRequest: Bool) {
        #if MetricsSupport
        if let lower = isLeader?.raise() {
            _ = lease.holder.onLoss { _ in lower() }
            lease.holder.onRelease(lower)
        }
        #endif
        let token: Logger.Metadata = ["zookeeper.lock.token": "\(lease.fencingToken)"]
        log(.info, "became the leader", token)
        lease.holder.onRelease { [weak holder = lease.holder] in
            if holder?.withHoldState(\.loss) == nil { log(.info, "resigned as the leader", token) }
        }
        // The stream finishes with the term, and does not retain the lease.
        Task.detached { [events = lease.events] in
            for await case .revocationRequested(let request) in events {
                log(
                    .notice,
                    resignsOnRequest
                        ? "the leader was asked to resign, and is stopping its work"
                        : """
                        the leader was asked to resign, which is up to its work because revocationGracePeriod is not \
                        set; use zklock break to force a change
                        """,
                    token.merging(["zookeeper.lock.revocation": "\(request)"]) { first, _ in first })
            }
        }
    }

    func reportShortTerms(_ count: Int, pause: Duration) {
        log(
            .warning,
            "leadership keeps ending within a second, so the candidate backs off; check why the leader's work ends",
            ["zookeeper.election.short-terms": "\(count)", "zookeeper.election.pause": "\(pause)"])
    }

    func reportFailure(_ error: any Error, in metrics: LockMetrics?) {
        #if MetricsSupport
        metrics?.series.failures?.increment()
        #endif
        log(
            .error, "the leader's work failed, so the candidate resigns and rejoins the election",
            ["zookeeper.error": "\("\(error)".sanitized)"])
    }

    /// Logs an error that the leader's work threw while it was being stopped, unless the error only reports that.
    func reportLateError(_ error: any Error) {
        if case LockError.lost(path, _, _) = error { return }
        guard !error.isCancellation else { return }
        log(
            .notice, "the leader's work threw an error after leadership was lost or revoked, or during a shutdown",
            ["zookeeper.error": "\("\(error)".sanitized)"])
    }

    private func log(_ level: Logger.Level, _ message: Logger.Message, _ metadata: Logger.Metadata) {
        logger.report(
            level, message, metadata: metadata.merging(["zookeeper.lock.path": "\(path)"]) { first, _ in first })
    }
}
