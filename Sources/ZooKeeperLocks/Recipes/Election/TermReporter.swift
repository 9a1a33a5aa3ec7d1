import Logging
import ZooKeeper

#if MetricsSupport
internal import CoreMetrics
#endif

/// Writes the log messages and the leader gauge of one candidate.
struct TermReporter: Sendable {
    private let path: NodePath
    private let logger: Logger
    /// Set for a shard. An instance can have thousands of those, so they log only problems, at a limited rate.
    private let shardClient: ZooKeeperClient?
    #if MetricsSupport
    private let isLeader: MetricsBackend.Flag?
    #endif

    /// Creates the gauge, which therefore exists from the moment that the candidate joins the election.
    init(_ election: LeaderElection) {
        path = election.path
        logger = election.client.configuration.logger
        shardClient = election.recipe == .shard ? election.client : nil
        #if MetricsSupport
        let backend = election.recipe == .shard ? nil : (election.client.metricsBackend ?? .current)
        isLeader = backend?.flag("zookeeper.election.leader", path: path)
        #endif
    }

    /// Reports a term until it ends. Like that of any other lock, its loss is logged by ``LossLog``.
    ///
    /// - Parameter resignsOnRequest: Whether the election itself ends the term after a revocation request.
    func reportTerm(of lease: Lease, resignsOnRequest: Bool) {
        guard shardClient == nil else { return }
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
            forShard: "the work of a shard keeps ending within a second, so it starts less often; check why it ends",
            ["zookeeper.election.short-terms": "\(count)", "zookeeper.election.pause": "\(pause)"])
    }

    func reportFailure(_ error: any Error, in metrics: LockMetrics?) {
        #if MetricsSupport
        metrics?.series.failures?.increment()
        #endif
        log(
            .error, "the leader's work failed, so the candidate resigns and rejoins the election",
            forShard: "the work of a shard failed, and starts again after a pause",
            ["zookeeper.error": "\("\(error)".sanitized)"])
    }

    /// Logs an error that the leader's work threw while it was being stopped, unless the error only reports that.
    func reportLateError(_ error: any Error) {
        if case LockError.lost(path, _, _) = error { return }
        guard !error.isCancellation else { return }
        log(
            .notice, "the leader's work threw an error after leadership was lost or revoked, or during a shutdown",
            forShard: "the work of a shard threw an error while it was being stopped",
            ["zookeeper.error": "\("\(error)".sanitized)"])
    }

    private func log(
        _ level: Logger.Level, _ message: Logger.Message, forShard shardMessage: StaticString,
        _ metadata: Logger.Metadata
    ) {
        guard let shardClient else { return log(level, message, metadata) }
        var metadata = metadata
        metadata["zookeeper.lock.path"] = "\(path)"
        shardClient.reportLimited(level, shardMessage, metadata: metadata)
    }

    private func log(_ level: Logger.Level, _ message: Logger.Message, _ metadata: Logger.Metadata) {
        logger.report(
            level, message, metadata: metadata.merging(["zookeeper.lock.path": "\(path)"]) { first, _ in first })
    }
}
