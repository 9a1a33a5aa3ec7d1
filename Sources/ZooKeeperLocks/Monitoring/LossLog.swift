import Logging
import ZooKeeper
import _ZooKeeperMutex

/// A lock, a leadership, a batch or one item of a batch that was lost before it was released.
struct LostHold: Sendable {
    var path: NodePath
    var reason: LossReason
    var token: FencingToken
    var grantTime: Uptime
    var recipe: RecipeKind
    var name: String?
    var label: String?
    /// The first of the lost items of a batch.
    var item: String?
    /// The number of locks or items that were lost together.
    var count = 1
    /// See ``HoldState/logContext``.
    var context: Logger.Metadata?
    /// Whether the lease expired while heartbeats were waiting behind the client's own requests.
    var isBehindOwnRequests: Bool = false
}

extension ZooKeeperClient {
    func report(_ loss: LostHold) {
        if loss.reason == .leaseExpired || loss.reason == .sessionExpired { recordExpiredLease() }
        var loss = loss
        loss.isBehindOwnRequests = loss.reason == .leaseExpired && currentSession?.hasDelayedOwnHeartbeat == true
        attachments.value(of: LossLog.self) { LossLog(configuration.logger) }.report(loss)
    }
}

/// Logs the losses of one client at a limited rate, because one expired session can lose thousands of locks.
final class LossLog: Sendable {
    /// How long losses are counted before a summary is logged.
    private static let summaryDelay = Duration.seconds(1)

    private let logger: Logger
    private let limiter = Locked(LossLogLimiter())

    init(_ logger: Logger) { self.logger = logger }

    /// The holder has not been stopped yet, so this method must not call the logger's handler or metadata provider.
    func report(_ loss: LostHold) {
        let group = LossLogLimiter.Group(recipe: loss.recipe, name: loss.name)
        let now = Uptime.now
        let verdict = limiter.withLock { $0.record(LossCause(loss.reason), in: group, at: now) }
        // The first loss without a warning of its own schedules the summary, which also counts the later ones.
        if verdict == .count(isFirst: true) {
            TimerThread.shared.schedule(at: .now + Self.summaryDelay) { self.logSummary() }
        }
        let level: Logger.Level = verdict == .log ? .warning : .debug
        logger.enqueue(level, "\(loss.subject), because \(loss.explanation)", metadata: loss.metadata(at: now))
    }

    private func logSummary() {
        for (kind, count) in limiter.withLock({ $0.takeSummary() }) {
            logger.report(
                .warning, "lost further locks, which are logged individually only at the debug level",
                metadata: [
                    "zookeeper.lock.losses": "\(count)", "zookeeper.lock.recipe": "\(kind.recipe.rawValue)",
                    "zookeeper.lock.reason": "\(kind.cause.rawValue)",
                ])
        }
    }
}

extension LostHold {
    fileprivate var subject: String {
        switch recipe {
        case .election: "lost the leadership"
        case .shard: "lost a shard"
        case .shardMember: "lost the membership in a group of shards"
        case .job: "a scheduled job lost its lock"
        case .batchClaim: "lost claimed items"
        default: "lost a lock"
        }
    }

    fileprivate var explanation: String {
        guard isBehindOwnRequests else { return reason.explanation }
        return "the lease was not renewed in time (heartbeats waited behind this client's own requests; "
            + "send fewer at a time, or use a second client for them)"
    }

    fileprivate func metadata(at now: Uptime) -> Logger.Metadata {
        let seconds = ((now - grantTime) / .milliseconds(1)).rounded() / 1000
        var metadata: Logger.Metadata = [
            "zookeeper.lock.path": "\(path.string.sanitized)", "zookeeper.lock.reason": "\(LossCause(reason).rawValue)",
            "zookeeper.lock.token": "\(token)", "zookeeper.lock.held-for": "\(seconds) s",
            "zookeeper.lock.recipe": "\(recipe.rawValue)",
        ]
        metadata["zookeeper.lock.name"] = name.map { "\($0)" }
        metadata["zookeeper.lock.label"] = label.map { "\($0.sanitized)" }
        metadata["zookeeper.lock.item"] = item.map { "\($0.sanitized)" }
        if count > 1 { metadata["zookeeper.lock.count"] = "\(count)" }
        return metadata.adding(context)
    }
}
