import Logging
import ZooKeeper
import _ZooKeeperMutex

#if MetricsSupport
internal import CoreMetrics
#endif

/// The instruments that one lock reports to. They exist only if the `MetricsSupport` trait is enabled and the
/// application has a metrics backend.
///
/// A lock's path is deliberately not a dimension, because an application may have one path per customer.
final class LockMetrics: Sendable {
    #if MetricsSupport
    let series: LockSeries
    let totals: LockTotals
    /// Whether the lock's waits and holds are part of `totals`. A standby's wait and a leader's term would distort them.
    let isPartOfTotals: Bool

    fileprivate init(_ recipe: RecipeKind, name: String, _ totals: LockTotals, factory: any MetricsFactory) {
        series = LockSeries(recipe, name: name, factory: factory)
        self.totals = totals
        isPartOfTotals = !recipe.isLongRunning
    }
    #endif

    /// Returns the metrics of the lock at `path`, creating them on first use. They are reported to the client's
    /// backend, or to the current backend if the client was created without one.
    ///
    /// Elections and jobs, which are long-running, are identified by their paths. Other locks are identified by their
    /// names, because an application may have one path per customer.
    static func of(_ recipe: RecipeKind, named name: String?, at path: NodePath, _ client: ZooKeeperClient)
        -> LockMetrics?
    {
        #if MetricsSupport
        guard let backend = client.metricsBackend ?? MetricsBackend.current, recipe != .shardMember else { return nil }
        // The shards of a group share their metrics.
        let path = recipe == .shard ? (path.parent ?? path) : path
        return backend.attachments.value(of: MetricsRegistry.self) { MetricsRegistry(backend) }
            .metrics(
                of: recipe, named: recipe.isLongRunning ? path.string : (name ?? MetricsName.unnamed),
                logger: client.configuration.logger)
        #else
        nil
        #endif
    }
}

#if MetricsSupport
/// The metrics of all locks of one backend, with a limit on the number of series.
///
/// After 200 paths of elections and jobs, their `waiting`, `terms`, `failures`, `lost` and `running_for` metrics report
/// further paths as `other`.
final class MetricsRegistry: Sendable {
    /// The limit on the combinations of a recipe and a name. It applies separately to the paths of elections and jobs.
    static let maximumNames = 200
    /// The name that all further locks share.
    static let overflowName = "other"

    private struct Key: Hashable {
        var recipe: RecipeKind
        var name: String
    }

    private struct State {
        var metrics: [Key: LockMetrics] = [:]
        /// How many names are in use, by ``RecipeKind/isLongRunning``.
        var counts: [Bool: Int] = [:]
    }

    private let factory: any MetricsFactory
    private let totals: LockTotals
    private let state = Locked(State())

    fileprivate init(_ backend: MetricsBackend) {
        factory = backend.factory
        totals = LockTotals(backend)
    }

    /// Returns the metrics for a name. Once the limit on names is reached, a new name gets the recipe's shared metrics.
    /// Elections and jobs, which are long-running, share a separate limit.
    fileprivate func metrics(of recipe: RecipeKind, named name: String, logger: Logger) -> LockMetrics {
        state.withLock { state in
            var key = Key(recipe: recipe, name: name)
            if let metrics = state.metrics[key] { return metrics }
            if state.counts[recipe.isLongRunning, default: 0] < Self.maximumNames {
                state.counts[recipe.isLongRunning, default: 0] += 1
            } else {
                key.name = Self.overflowName
                if let metrics = state.metrics[key] { return metrics }
                logger.report(
                    .warning,
                    "the limit of \(Self.maximumNames) names in metrics is reached; further ones are reported as '\(key.name)'",
                    metadata: [
                        "zookeeper.lock.recipe": "\(recipe.rawValue)", "zookeeper.lock.name": "\(name.sanitized)",
                    ])
            }
            let metrics = LockMetrics(recipe, name: key.name, totals, factory: factory)
            state.metrics[key] = metrics
            return metrics
        }
    }
}
#endif
