#if MetricsSupport
internal import CoreMetrics
#endif

/// A client whose state is sampled for the metrics.
protocol SampledClient: AnyObject, Sendable {
    var state: SessionState { get }
    var health: SessionHealth { get }
}

/// The metrics that a client reports through swift-metrics. The initializer returns `nil` if the `MetricsSupport` trait
/// is disabled or no metrics backend is configured when the client is created.
///
/// To use a backend other than the process-wide one, create the client inside `withMetricsFactory`. If the backend
/// blocks, the client can lose its locks, but still cancels their holders in time.
///
/// `zookeeper.request.duration` includes any wait for a connection. Requests that time out or are cancelled are
/// normally not recorded.
struct ClientMetrics: Sendable {
    #if MetricsSupport
    let backend: MetricsBackend
    private let sessionGauges: SessionGauges
    private let connected: MetricsBackend.Gauge
    private let expired: Counter
    private let failovers: [Departure.Reason: Counter]
    private let reads: Timer
    private let writes: Timer

    init?() {
        guard let backend = MetricsBackend.current else { return nil }
        let factory = backend.factory
        self.backend = backend
        sessionGauges = backend.attachments.value(of: SessionGauges.self) { SessionGauges(factory) }
        connected = backend.gauge("zookeeper.clients.connected")
        expired = Counter(label: "zookeeper.sessions.expired", factory: factory)
        failovers = Departure.Reason.allCases.reduce(into: [:]) {
            $0[$1] = Counter(label: "zookeeper.failovers", dimensions: [("reason", $1.rawValue)], factory: factory)
        }
        reads = Timer(label: "zookeeper.request.duration", dimensions: [("kind", "read")], factory: factory)
        writes = Timer(label: "zookeeper.request.duration", dimensions: [("kind", "write")], factory: factory)
    }
    #else
    init?() { return nil }
    #endif

    /// Reports the health of the client's sessions until the client is closed.
    func startSampling(_ client: any SampledClient) {
        #if MetricsSupport
        sessionGauges.add(client)
        #endif
    }

    func recordExpiredLease() {
        #if MetricsSupport
        sessionGauges.recordExpiredLease()
        #endif
    }

    func recordStateChange(from last: SessionState, to next: SessionState) {
        #if MetricsSupport
        if next == .connected { connected.increment() }
        if last == .connected { connected.decrement() }
        if next == .expired { expired.increment() }
        #endif
    }

    func recordFailover(because reason: Departure.Reason) {
        #if MetricsSupport
        failovers[reason]?.increment()
        #endif
    }

    func recordRequest(isWrite: Bool, duration: Duration) {
        #if MetricsSupport
        (isWrite ? writes : reads).recordNanoseconds(duration.nanoseconds)
        #endif
    }
}
