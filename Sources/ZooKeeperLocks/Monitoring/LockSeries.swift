#if MetricsSupport
import ZooKeeper

internal import CoreMetrics

/// The instruments of one lock name, election or job, shared by all clients of a backend.
final class LockSeries: Sendable {
    let waiting: MetricsBackend.Gauge
    let held: MetricsBackend.Gauge?
    let calls: [ObservedWait.Outcome: Counter]
    let contended: Counter?
    let waits: Timer?
    let holds: Timer?
    let longestWait: OldestAge?
    let longestHold: OldestAge?
    let lost: [LossCause: Counter]
    /// The terms of an election that ended with an error of their work.
    let failures: Counter?

    /// Elections and jobs, which are long-running, have their own metric names, and only the instruments that are
    /// meaningful for them.
    ///
    /// Every counter is created now, because a monitoring system cannot see an increase in a series that is new.
    ///
    /// - Parameter name: The lock's name, or the path of an election or a job.
    init(_ recipe: RecipeKind, name: String, factory: any MetricsFactory) {
        let prefix = recipe.isLongRunning ? "zookeeper.\(recipe.rawValue)" : "zookeeper.recipe"
        let dimensions = recipe.isLongRunning ? [("path", name)] : [("recipe", recipe.rawValue), ("name", name)]
        func counter(_ label: String, _ others: (String, String)...) -> Counter {
            Counter(label: "\(prefix).\(label)", dimensions: dimensions + others, factory: factory)
        }
        func timer(_ label: String) -> Timer {
            Timer(label: "\(prefix).\(label)", dimensions: dimensions, factory: factory)
        }
        func meter(_ label: String) -> Meter {
            let meter = Meter(label: "\(prefix).\(label)", dimensions: dimensions, factory: factory)
            meter.set(0)
            return meter
        }
        waiting = MetricsBackend.Gauge(meter("waiting"))
        lost = LossCause.allCases.reduce(into: [:]) { $0[$1] = counter("lost", ("reason", $1.rawValue)) }
        longestWait = recipe.isLongRunning ? nil : OldestAge(meter("longest_wait"))
        failures = recipe == .election || recipe == .shard ? counter("failures") : nil
        switch recipe {
        case .election, .shard:
            calls = [.acquired: counter("terms")]
            held = recipe == .shard ? MetricsBackend.Gauge(meter("held")) : nil
            contended = nil
            waits = nil
            holds = nil
            longestHold = nil
        case .job:
            longestHold = OldestAge(meter("running_for"))
            held = nil
            calls = [:]
            contended = nil
            waits = nil
            holds = nil
        default:
            calls = ObservedWait.Outcome.allCases.reduce(into: [:]) {
                $0[$1] = counter("calls", ("outcome", $1.rawValue))
            }
            held = MetricsBackend.Gauge(meter("held"))
            contended = counter("contended")
            waits = timer("wait")
            holds = timer("hold")
            longestHold = OldestAge(meter("longest_hold"))
        }
    }
}

/// The instruments that add up all locks of a backend.
///
/// `zookeeper.lock.wait` covers every wait, and has the dimension `outcome`. `zookeeper.lock.lost` counts leases and
/// whole batches, but not the single items of a batch.
struct LockTotals: Sendable {
    let waiting: MetricsBackend.Gauge
    let held: MetricsBackend.Gauge
    let handovers: Counter
    let lost: Counter
    let holds: Timer
    let waits: [ObservedWait.Outcome: Timer]

    /// Creates the totals, which add up the locks that report to `backend`.
    init(_ backend: MetricsBackend) {
        let factory = backend.factory
        waiting = backend.gauge("zookeeper.lock.waiting")
        held = backend.gauge("zookeeper.lock.held")
        handovers = Counter(label: "zookeeper.lock.handovers", factory: factory)
        lost = Counter(label: "zookeeper.lock.lost", factory: factory)
        holds = Timer(label: "zookeeper.lock.hold", factory: factory)
        var waits: [ObservedWait.Outcome: Timer] = [:]
        for outcome in ObservedWait.Outcome.allCases where outcome != .unavailable {
            waits[outcome] = Timer(
                label: "zookeeper.lock.wait", dimensions: [("outcome", outcome.rawValue)], factory: factory)
        }
        // The totals report a call that found the lock held, and did not wait, as a timeout.
        waits[.unavailable] = waits[.timedOut]
        self.waits = waits
    }
}
#endif
