public import Logging

extension ZooKeeperClient {
    /// The settings of a client.
    public struct Configuration: Sendable {
        /// The members of the ensemble and, optionally, the znode that this client uses as its root:
        /// `zk1:2181,zk2:2181,[::1]:2181/app`. That znode must exist; ``ZooKeeperClient/createRoot(_:acl:)`` creates
        /// it.
        public var servers: String

        /// How long the ensemble keeps the session and its ephemeral znodes without hearing from this client, from 1 s
        /// to 10 min.
        ///
        /// The servers adjust this to between 2 and 20 of their ticks: 4 s to 40 s with ticks of 2 s.
        /// ``ZooKeeperClient/sessionTimeout`` is the result. Locks need at least four ticks; with fewer, a lease can
        /// outlive its session. The default of 12 s is four ticks of a server that does not set `tickTime`.
        ///
        /// The client gives up a connection that is silent for two thirds of the session timeout. The last third is the
        /// time left to find another server.
        public var sessionTimeout: Duration = .seconds(12)

        /// How long one request may take, including the wait for a connection; at most a day. After that, it fails with
        /// ``ZooKeeperError/Code/requestTimedOut``.
        public var requestTimeout: Duration = .seconds(10)

        /// How long ``ZooKeeperClient/connect(_:)`` tries to reach a server; at most a day.
        public var connectTimeout: Duration = .seconds(15)

        /// How much faster than this machine's clock the servers' clocks may run, as a fraction from 0 to 0.05. Leases
        /// are shortened by this fraction.
        public var clockDrift = 0.001

        /// The `tickTime` of the ensemble, if you know it.
        ///
        /// Without it, the client assumes that the session timeout is the shortest that the servers allow, which is two
        /// ticks. Leases may then be shorter, by at most a quarter of the session timeout.
        public var tickTime: Duration?

        /// How long before the end of its lease a holder is told to stop; at most a quarter of the session timeout. If
        /// `nil`, a twentieth of the session timeout.
        public var stopMargin: Duration?

        /// See ``Session/LeaseSettings/leastForHolder``.
        package var leastForHolder = Duration.zero

        /// The credentials that the client presents in each of its sessions, from the first request on.
        public var credentials: [Credential] = []

        /// Not available; see ``TLS``.
        public var tls: TLS?

        /// The logger for messages of this library and of ZooKeeper's C client.
        public var logger = Logger(label: "ZooKeeper")

        /// Creates a configuration with the default settings for the given ``servers``.
        public init(servers: String) {
            self.servers = servers
        }

        static let sessionTimeouts: ClosedRange<Duration> = .seconds(1) ... .seconds(600)
        /// One day. A longer timeout is probably given in the wrong unit.
        static let longestWait = Duration.seconds(86_400)

        var leaseSettings: Session.LeaseSettings {
            var settings = Session.LeaseSettings()
            settings.clock.drift = clockDrift
            settings.clock.tick = tickTime
            settings.stopMargin = stopMargin
            settings.leastForHolder = leastForHolder
            return settings
        }

        /// Returns a warning if the session timeout that the servers agreed to may be shorter than four ticks.
        func warning(aboutAgreedTimeout agreed: Duration) -> String? {
            let risk = "Leases need four ticks; with fewer, two clients can hold a lock at the same time."
            if let tickTime {
                guard agreed / 4 < tickTime else { return nil }
                return "the session timeout is shorter than four ticks. \(risk) Set sessionTimeout, and the servers' "
                    + "maxSessionTimeout, to at least \(tickTime.bounded * 4)."
            }
            guard agreed > sessionTimeout else { return nil }
            return "the servers raised the session timeout, probably to their minimum of two ticks. \(risk) Set "
                + "sessionTimeout to at least \(agreed * 2), or set tickTime if the servers' tick is shorter."
        }

        /// Checks the settings and parses ``servers``.
        ///
        /// - Throws: ``ZooKeeperError/Code/invalidTimeout`` or ``ZooKeeperError/Code/invalidConnectString``.
        func checked() throws(ZooKeeperError) -> ConnectString {
            func refuse(_ detail: String) -> ZooKeeperError {
                ZooKeeperError(.invalidTimeout, operation: "connect", detail: detail)
            }
            guard Self.sessionTimeouts.contains(sessionTimeout) else {
                throw refuse("a session timeout of \(sessionTimeout) is not allowed: use 1 second to 10 minutes")
            }
            for (name, value) in [("request", requestTimeout), ("connect", connectTimeout)] {
                guard value > .zero, value <= Self.longestWait else {
                    throw refuse("a \(name) timeout of \(value) is not allowed: use more than zero and at most a day")
                }
            }
            guard clockDrift >= 0, clockDrift <= 0.05 else {
                throw refuse("a clock drift of \(clockDrift) is not allowed: use a fraction from 0 to 0.05")
            }
            if let tickTime, tickTime <= .zero {
                throw refuse("a tick time of \(tickTime) is not allowed: use more than zero")
            }
            if let stopMargin {
                guard stopMargin >= .zero, stopMargin <= sessionTimeout / 4 else {
                    throw refuse(
                        "a stop margin of \(stopMargin) is not allowed: use at most a quarter of the session timeout")
                }
            }
            if let flaw = tls?.flaw { throw flaw }
            for credential in credentials {
                if let flaw = credential.flaw { throw flaw }
            }
            return try ConnectString(servers)
        }

        /// Checks the settings before a client connects.
        ///
        /// - Throws: ``ZooKeeperError/Code/invalidTimeout`` or ``ZooKeeperError/Code/invalidConnectString``.
        package func check() throws(ZooKeeperError) { _ = try checked() }
    }
}
