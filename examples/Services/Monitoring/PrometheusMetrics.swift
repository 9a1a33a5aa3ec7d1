import CoreMetrics
import Synchronization

/// A minimal swift-metrics backend that renders the Prometheus text format, with the names of swift-prometheus.
/// Use that package in a real service.
final class PrometheusMetrics: MetricsFactory {
    private let families = Mutex<[String: [String: Series]]>([:])

    func makeCounter(label: String, dimensions: [(String, String)]) -> any CounterHandler {
        series(.counter, label, dimensions)
    }

    func makeMeter(label: String, dimensions: [(String, String)]) -> any MeterHandler {
        series(.gauge, label, dimensions)
    }

    func makeRecorder(label: String, dimensions: [(String, String)], aggregate: Bool) -> any RecorderHandler {
        series(aggregate ? .histogram : .gauge, label, dimensions)
    }

    func makeTimer(label: String, dimensions: [(String, String)]) -> any TimerHandler {
        series(.histogram, label, dimensions)
    }

    func destroyCounter(_ handler: any CounterHandler) { remove(handler) }
    func destroyMeter(_ handler: any MeterHandler) { remove(handler) }
    func destroyRecorder(_ handler: any RecorderHandler) { remove(handler) }
    func destroyTimer(_ handler: any TimerHandler) { remove(handler) }

    var text: String {
        families.withLock { $0 }.sorted { $0.key < $1.key }.flatMap { name, family in
            let members = family.sorted { $0.key < $1.key }.map(\.value)
            return members.prefix(1).map { "# TYPE \(name) \($0.kind)" } + members.flatMap { $0.lines(name) }
        }.map { $0 + "\n" }.joined()
    }

    /// The library destroys a gauge that no longer has a value, such as the last success of a removed job.
    private func remove(_ handler: AnyObject) {
        guard let series = handler as? Series else { return }
        families.withLock { families in families = families.mapValues { $0.filter { $0.value !== series } } }
    }

    private func series(_ kind: Series.Kind, _ label: String, _ dimensions: [(String, String)]) -> Series {
        let labels = dimensions.map { name, value in
            let escaped = value.replacing("\\", with: #"\\"#).replacing("\"", with: #"\""#)
            return "\(name)=\"\(escaped.replacing("\n", with: #"\n"#))\""
        }
        let name = label.replacing(".", with: "_")
        let key = labels.joined()
        return families.withLock { families in
            let series = families[name]?[key] ?? Series(kind, labels: labels)
            families[name, default: [:]][key] = series
            return series
        }
    }
}

private final class Series: CounterHandler, MeterHandler, RecorderHandler, TimerHandler {
    enum Kind { case counter, gauge, histogram }

    /// The upper bounds of a histogram's buckets, in seconds. Waits and holds can exceed the usual limit of 10 s.
    private static let bounds: [Double] = [
        0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 120, 300, 900, 3600, .infinity,
    ]

    let kind: Kind
    private let labels: [String]
    /// For a histogram, `value` is the sum of the observations.
    private let state = Mutex((value: 0.0, buckets: Series.bounds.map { _ in 0 }))

    init(_ kind: Kind, labels: [String]) {
        self.kind = kind
        self.labels = labels
    }

    func increment(by amount: Double) { state.withLock { $0.value += amount } }
    func increment(by amount: Int64) { increment(by: Double(amount)) }
    func decrement(by amount: Double) { increment(by: -amount) }
    func set(_ value: Double) { state.withLock { $0.value = value } }
    func set(_ value: Int64) { set(Double(value)) }
    func reset() { set(0.0) }
    func record(_ value: Int64) { record(Double(value)) }
    func recordNanoseconds(_ duration: Int64) { record(Double(duration) / 1e9) }

    func record(_ value: Double) {
        guard kind == .histogram else { return set(value) }
        state.withLock { state in
            state.value += value
            for (index, bound) in Self.bounds.enumerated() where value <= bound { state.buckets[index] += 1 }
        }
    }

    func lines(_ name: String) -> [String] {
        func line(_ suffix: String, _ value: Double, _ extra: String...) -> String {
            "\(name)\(suffix){\((labels + extra).joined(separator: ","))} \(value)"
        }
        let (value, buckets) = state.withLock { $0 }
        guard kind == .histogram else { return [line("", value)] }
        return zip(Self.bounds, buckets).map { line("_bucket", Double($1), "le=\"\($0.isFinite ? "\($0)" : "+Inf")\"") }
            + [line("_sum", value), line("_count", Double(buckets.last ?? 0))]
    }
}
