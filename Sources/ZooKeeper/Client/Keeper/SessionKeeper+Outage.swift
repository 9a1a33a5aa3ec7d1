import _ZooKeeperMutex
import Logging

/// Explains, in the log and in errors, why the client has no connection.
extension SessionKeeper {
    struct Outage {
        let start = Uptime.now
        /// The failures that were already logged, so that each is logged only once.
        var logged: Set<ConnectionFailure> = []
        /// The host names that were already logged as slow to resolve.
        var loggedHosts: Set<String> = []
        /// The servers that were already checked for whether their port uses TLS.
        var probedServers: Set<String> = []
        /// Set if one of them disagrees with the client about that.
        var tlsError: ZooKeeperError?
    }

    /// Records that the client has no connection. Short outages are routine, so warnings start only after a quarter of
    /// the session timeout, or after one second if the client has never connected.
    func beginOutage() {
        guard makeTransport == nil else { return }
        let outage = Outage()
        let hasConnected = core.withLock { core -> Bool? in
            guard core.outage == nil else { return nil }
            core.outage = outage
            return core.hasFoundChroot
        }
        guard let hasConnected else { return }
        if hasConnected { logRoutine("lost the connection; reconnecting") }
        let timeout = currentSession?.timeout ?? configuration.sessionTimeout
        reportOutage(since: outage.start, after: hasConnected ? timeout / 4 : .seconds(1))
    }

    func endOutage(_ session: Session) {
        guard let outage = core.withLock({ $0.outage.take() }), firstConnectionResult.current != nil else { return }
        var metadata: Logger.Metadata = [
            "zookeeper.server": "\(session.server ?? "?")",
            "zookeeper.outage": "\((Uptime.now - outage.start).milliseconds) ms",
        ]
        if let departure = session.transport.network?.departure {
            metrics?.recordFailover(because: departure.reason)
            metadata["zookeeper.previous-server"] = "\(departure.server)"
            metadata["zookeeper.reason"] = "\(departure.reason.rawValue)"
            if departure.reason == .stalled {
                return logger.report(.warning, "moved the session away from a stalled server", metadata: metadata)
            }
        }
        logRoutine("connected to a server", metadata)
    }

    private func logRoutine(_ message: Logger.Message, _ metadata: Logger.Metadata = [:]) {
        if logger.logLevel <= .info, logOutlet.admits() { logger.report(.info, message, metadata: metadata) }
    }

    private func reportOutage(since start: Uptime, after delay: Duration) {
        TimerThread.shared.schedule(at: .now + delay) { [weak self] in
            guard let self, broadcast.state != .closed else { return }
            let failures = connectionFailures
            let hosts = lookups.slowHosts(of: servers.servers, limit: .milliseconds(500))
            let previous = core.withLock { core -> Outage? in
                guard let outage = core.outage, outage.start == start else { return nil }
                core.outage?.logged.formUnion(failures)
                core.outage?.loggedHosts.formUnion(hosts)
                return outage
            }
            guard let previous else { return }
            if let descriptorShortage { failFirstConnection(descriptorShortage) }
            for host in hosts where !previous.loggedHosts.contains(host) {
                logger.report(.warning, "the DNS lookup of a server is slow", metadata: ["zookeeper.host": "\(host)"])
            }
            for failure in failures where !previous.logged.contains(failure) {
                logger.report(
                    .warning, "cannot connect to a server; retrying",
                    metadata: ["zookeeper.server": "\(failure.route)", "zookeeper.error": "\(failure.reason)"])
            }
            checkWhetherServersUseTLS(failures)
            reportOutage(since: start, after: .seconds(1))
        }
    }

    /// Fails the first connection if every server has failed and one of them disagrees with the client about TLS.
    ///
    /// Such a server closes the connection just like one that is starting or overloaded, which is worth waiting for.
    private func checkWhetherServersUseTLS(_ failures: [ConnectionFailure]) {
        guard let session = currentSession, session.epoch == 0, let transport = session.transport.network,
            !core.withLock(\.hasFoundChroot)
        else { return }
        let probed = core.withLock { $0.outage?.probedServers ?? [] }
        let closed = failures.filter { $0.isClosedByServer && !probed.contains($0.server) }.map(\.server)
        guard !closed.isEmpty else { return }
        DetachedThread.start("zk-probe") { [self] in
            guard failures.count >= transport.targets.count else { return }
            let unprobed = core.withLock { core in
                closed.filter { core.outage?.probedServers.insert($0).inserted == true }
            }
            let (usesTLS, probe) = (configuration.tls != nil, PortProbe(firstBytes: transport.firstBytes))
            let mismatch = unprobed.first { server in
                let address = HostResolver.address(of: server)
                return usesTLS ? probe.lacksTLS(address) : probe.requiresTLS(address)
            }
            guard let server = mismatch, session.epoch == 0 else { return }
            let problem =
                usesTLS
                ? "does not use TLS: connect to the server's secureClientPort"
                : "requires TLS: configure TLS, or connect to the server's clientPort"
            let detail = "\(server): this port \(problem)"
            let error = ZooKeeperError(.tlsFailed, operation: "connect", detail: detail)
            logger.report(.error, "cannot open a session", metadata: ["zookeeper.error": "\(error)"])
            core.withLock { $0.outage?.tlsError = error }
            failFirstConnection(error)
        }
    }

    private var connectionFailures: [ConnectionFailure] {
        currentSession?.transport.network?.connectionFailures ?? []
    }

    /// The error to report if the current session cannot connect because the process has no free file descriptor.
    var descriptorShortage: ZooKeeperError? {
        connectionFailures.first(where: \.isDescriptorShortage).map { .descriptorShortage($0.number) }
    }

    /// Returns the description of a timeout, followed by any known causes.
    func explaining(_ timeout: String) -> String {
        let errors = core.withLock { [$0.openError, $0.rejection ?? $0.causeOfLoss, $0.outage?.tlsError] }.compactMap {
            $0
        }
        var causes = errors.map { "\($0.code): \($0.detail)" }
        causes += connectionFailures.map(\.description)
        if core.withLock({ $0.outage != nil && $0.openError?.code != .hostNotFound }) {
            causes += lookups.problems(of: servers.servers)
        }
        if let code = currentSession?.recentBusyCode { causes.append("\(code): \(code.advice)") }
        return causes.isEmpty ? timeout : "\(timeout) (\(causes.joined(separator: "; ")))"
    }

    /// The error that has kept the client's requests from being executed, if its code says more than a timeout does.
    var obstacle: ZooKeeperError? {
        if let code = currentSession?.recentBusyCode { return ZooKeeperError(code, operation: "", detail: code.advice) }
        guard broadcast.state != .connected else { return nil }
        return (core.withLock(\.openError) ?? descriptorShortage).flatMap { $0.code == .tooManySessions ? $0 : nil }
    }
}

extension ZooKeeperClient {
    /// How long the client has been disconnected, or has had requests pending without any response.
    package var silence: Duration {
        let start =
            keeper.broadcast.disconnectedSince ?? keeper.currentSession?.core.withLock(\.requests.unansweredSince)
        return start.map { .now - $0 } ?? .zero
    }

    /// Whether the client is connected to a server that responds. The limit is below the second for which a lock call
    /// waits for its cleanup, so that a call which has timed out detects a silent server by itself.
    package var isServerResponding: Bool { state == .connected && silence < .milliseconds(500) }

    /// Returns the description of a timeout, followed by the reasons why the servers are unavailable, if any are known.
    package func explaining(_ timeout: String) -> String { keeper.explaining(timeout) }

    /// Returns the error for a call that has timed out because the servers rejected its requests temporarily or the
    /// process could not open a session. Returns `nil` if neither is the case.
    package func timeoutError(operation: String, path: NodePath?) -> ZooKeeperError? {
        keeper.obstacle.map {
            .timeout(causedBy: $0.code, operation: operation, path: path, detail: "the timeout expired: \($0.detail)")
        }
    }

    /// Returns why the servers rejected the most recent session, if they did so with this code.
    package func rejectionDetail(for code: ZooKeeperError.Code) -> String? {
        keeper.core.withLock(\.rejection).flatMap { $0.code == code ? $0.detail : nil }
    }
}
