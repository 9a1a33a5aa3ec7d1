#if MetricsSupport
internal import CoreMetrics
import _ZooKeeperMutex

/// Samples the sessions of all clients that share a metrics backend, for as long as one of those clients is open.
///
/// swift-metrics cannot ask for a value when it is scraped, and updating these gauges at every change would slow down
/// each acquire.
///
/// `zookeeper.clients.disconnected` is sampled once a second too. A `lease_remaining` of zero means that holders have
/// lost their locks. If a process has several clients, `lease_remaining` and `timeout` describe the client for which
/// `lease_remaining` is the smallest share of `timeout`, and each of the two usage metrics is the highest value of any
/// client.
final class SessionGauges: Sendable {
    private struct Reference {
        weak var client: (any SampledClient)?
    }

    private struct State {
        var clients: [Reference] = []
        var window = HealthWindow()
        var isScheduled = false
    }

    private let state = Locked(State())
    private let disconnected: Meter
    private let leaseRemaining: Meter
    private let timeout: Meter
    private let watchUsage: Meter
    private let ephemeralUsage: Meter
    private let queuedCalls: Meter

    init(_ factory: any MetricsFactory) {
        disconnected = Meter(label: "zookeeper.clients.disconnected", factory: factory)
        leaseRemaining = Meter(label: "zookeeper.session.lease_remaining", factory: factory)
        timeout = Meter(label: "zookeeper.session.timeout", factory: factory)
        watchUsage = Meter(label: "zookeeper.session.watch_usage", factory: factory)
        ephemeralUsage = Meter(label: "zookeeper.session.ephemeral_usage", factory: factory)
        queuedCalls = Meter(label: "zookeeper.session.queued_calls", factory: factory)
    }

    func add(_ client: any SampledClient) {
        let wasScheduled = state.withLock { state in
            state.clients.append(Reference(client: client))
            defer { state.isScheduled = true }
            return state.isScheduled
        }
        if !wasScheduled { TimerThread.shared.schedule(at: .now) { self.sample() } }
    }

    func recordExpiredLease() { state.withLock { $0.window.recordExpiredLease() } }

    private func sample() {
        let clients = state.withLock { state in
            let clients = state.clients.compactMap(\.client).filter { $0.state != .closed }
            state.clients = clients.map { Reference(client: $0) }
            state.isScheduled = !clients.isEmpty
            return clients
        }
        let sessions = clients.map(\.health)
        let health = state.withLock { $0.window.add(sessions) }
        disconnected.set(clients.count { $0.state != .connected })
        watchUsage.set(health?.watchUsage ?? 0)
        ephemeralUsage.set(health?.ephemeralUsage ?? 0)
        queuedCalls.set(health?.queuedCalls ?? 0)
        leaseRemaining.set((health?.lease.remaining ?? .zero) / .seconds(1))
        timeout.set((health?.lease.timeout ?? .zero) / .seconds(1))
        if !clients.isEmpty {
            TimerThread.shared.schedule(at: .now + MetricsBackend.samplingInterval) { self.sample() }
        }
    }
}
#endif
