#if MetricsSupport
package import CoreMetrics
import _ZooKeeperMutex

/// A metrics factory and the gauges shared by all clients that report to it.
///
/// Unless a backend implements `makeMeter` itself, swift-metrics keeps a separate total in each `Meter` and reports
/// that total as the value. With a meter for each client, the clients would overwrite each other's values.
package final class MetricsBackend: Sendable {
    /// A meter whose updates reach the backend in order. swift-metrics reports a total after releasing its own lock,
    /// so concurrent updates could otherwise leave an old total as the last value.
    package final class Gauge: Sendable {
        private let meter: Locked<Meter>

        package init(_ meter: Meter) { self.meter = Locked(meter) }

        package func increment() { meter.withLock { $0.increment() } }
        package func decrement() { meter.withLock { $0.decrement() } }
    }

    /// A meter that reads 1 while at least one of its users has raised it, and 0 otherwise.
    package final class Flag: Sendable {
        private struct State {
            let meter: Meter
            var raisedBy: Set<UInt64> = []
            var lastUser: UInt64 = 0
        }

        private let state: Locked<State>

        fileprivate init(_ meter: Meter) {
            meter.set(0)
            state = Locked(State(meter: meter))
        }

        /// Raises the flag, and returns a function that withdraws this call. Calling that function again has no effect.
        package func raise() -> @Sendable () -> Void {
            let user = state.withLock { state in
                state.lastUser += 1
                state.raisedBy.insert(state.lastUser)
                state.meter.set(1)
                return state.lastUser
            }
            return { [self] in
                state.withLock { state in
                    if state.raisedBy.remove(user) != nil, state.raisedBy.isEmpty { state.meter.set(0) }
                }
            }
        }
    }

    /// Identifies a factory. A factory need not be a class or `Equatable`, so its raw bytes are compared instead. These
    /// are the address of a class instance or the stored properties of a struct.
    private struct Identity: Hashable {
        let type: ObjectIdentifier
        let bytes: [UInt8]

        init<Factory: MetricsFactory>(_ factory: Factory) {
            type = ObjectIdentifier(Factory.self)
            bytes = withUnsafeBytes(of: factory, Array.init)
        }
    }

    private struct Reference {
        weak var backend: MetricsBackend?
    }

    /// The backends in use. Each one retains its factory, so no other factory can have the same identity.
    private static let all = Locked<[Identity: Reference]>([:])

    /// Keeps the latest backend alive between clients, so that its limit on series is not reset.
    private static let latest = Locked<MetricsBackend?>(nil)

    /// How often the gauges that depend on time, or that change too often to report each change, are updated.
    package static let samplingInterval = Duration.seconds(1)

    package let factory: any MetricsFactory
    /// The attachments must not retain the backend.
    package let attachments = Attachments()
    private let gauges = Locked<[String: Gauge]>([:])
    private let flags = Locked<[String: [NodePath: Flag]]>([:])

    private init(_ factory: any MetricsFactory) { self.factory = factory }

    /// The backend of the current task, falling back to the process-wide backend, or `nil` if neither is configured.
    package static var current: MetricsBackend? {
        let factory = MetricsSystem.factory
        guard type(of: factory) != NOOPMetricsHandler.self else { return nil }
        let identity = Identity(factory)
        return all.withLock { all in
            if let backend = all[identity]?.backend { return backend }
            let backend = MetricsBackend(factory)
            all = all.filter { $0.value.backend != nil }
            all[identity] = Reference(backend: backend)
            latest.withLock { $0 = backend }
            return backend
        }
    }

    package func gauge(_ label: String) -> Gauge {
        gauges.withLock { gauges in
            let gauge = gauges[label] ?? Gauge(Meter(label: label, factory: factory))
            gauges[label] = gauge
            return gauge
        }
    }

    /// Returns the flag that has `path` as a dimension. A new flag reports 0.
    package func flag(_ label: String, path: NodePath) -> Flag {
        flags.withLock { flags in
            if let flag = flags[label]?[path] { return flag }
            let flag = Flag(Meter(label: label, dimensions: [("path", path.string)], factory: factory))
            flags[label, default: [:]][path] = flag
            return flag
        }
    }
}
#endif
