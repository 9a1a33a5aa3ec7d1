import Logging
import _ZooKeeperMutex

/// Explains, in the log and in errors, why a client has no connection.
final class OutageReporter: Sendable {
    private struct Outage {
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

    private let client: any ClientStatus
    private let directory: ServerDirectory
    private let chroot: ChrootRepair
    private let connectResult: Promise<Result<Void, ZooKeeperError>>
    private let log: LogSink
    private let metrics: ClientMetrics?
    /// Set while the client has no usable connection.
    private let current = PthreadLocked<Outage?>(nil)

    /// - Parameter connectResult: The result of `connect`, which fails early if waiting cannot help.
    init(
        _ client: any ClientStatus, _ directory: ServerDirectory, _ chroot: ChrootRepair,
        connectResult: Promise<Result<Void, ZooKeeperError>>, log: LogSink, metrics: ClientMetrics?
    ) {
        self.client = client
        self.directory = directory
        self.chroot = chroot
        self.connectResult = connectResult
        self.log = log
        self.metrics = metrics
    }

    private var logger: Logger { log.logger }

    // MARK: The log

    /// Records that the client has no connection. Short outages are routine, so warnings start only after a quarter of
    /// the session timeout, or after one second if the client has never connected.
    func begin() {
        let outage = Outage()
        let isNew = current.withLock { current in
            guard current == nil else { return false }
            current = outage
            return true
        }
        guard isNew else { return }
        let hasConnected = chroot.wasFound
        if hasConnected { logRoutine("lost the connection; reconnecting") }
        let timeout = client.currentSession?.timeout ?? client.configuration.sessionTimeout
        reportOutage(since: outage.start, after: hasConnected ? timeout / 4 : .seconds(1))
    }

    /// Records that the client has a connection again, and logs the outage unless it only preceded the first
    /// connection.
    func end(_ session: Session) {
        guard let outage = current.withLock({ $0.take() }) else { return }
        let isFirstConnection = connectResult.current == nil
        if isFirstConnection { return }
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

    func logOpenFailure(_ error: ZooKeeperError, level: Logger.Level) {
        logger.report(level, "cannot open a session", metadata: ["zookeeper.error": "\(error)"])
    }

    private func logRoutine(_ message: Logger.Message, _ metadata: Logger.Metadata = [:]) {
        if logger.logLevel <= .info, log.admits() { logger.report(.info, message, metadata: metadata) }
    }

    /// Logs the new causes of the outage that began at `start`, first after `delay` and then every second until
    /// it ends.
    private func reportOutage(since start: Uptime, after delay: Duration) {
        TimerThread.shared.schedule(at: .now + delay) { [weak self] in
            guard let self, !client.isClosed else { return }
            let failures = connectionFailures
            let hosts = directory.slowHosts
            let previous = current.withLock { current -> Outage? in
                guard let outage = current, outage.start == start else { return nil }
                current?.logged.formUnion(failures)
                current?.loggedHosts.formUnion(hosts)
                return outage
            }
            guard let previous else { return }
            // Fail a call of `connect` now, instead of at its timeout.
            if let descriptorShortage { connectResult.resolve(.failure(descriptorShortage)) }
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
        // If any session has found the chroot, the client has connected before.
        guard let session = client.currentSession, hasNeverConnected(session),
            let transport = session.transport.network, !chroot.wasFound
        else { return }
        let probed = current.withLock { $0?.probedServers ?? [] }
        let closed = failures.filter { $0.isClosedByServer && !probed.contains($0.server) }.map(\.server)
        guard !closed.isEmpty else { return }
        DetachedThread.start("zk-probe") { [self] in
            let hasEveryServerFailed = failures.count >= transport.targets.count
            guard hasEveryServerFailed else { return }
            // Claim the servers, so that each is probed only once even if several of these threads are running.
            let unprobed = current.withLock { current in
                closed.filter { current?.probedServers.insert($0).inserted == true }
            }
            let usesTLS = client.configuration.tls != nil
            let probe = PortProbe(firstBytes: transport.firstBytes)
            let mismatch = unprobed.first { server in
                let address = HostResolver.address(of: server)
                return usesTLS ? probe.lacksTLS(address) : probe.requiresTLS(address)
            }
            guard let server = mismatch, hasNeverConnected(session) else { return }
            let problem =
                usesTLS
                ? "does not use TLS: connect to the server's secureClientPort"
                : "requires TLS: configure TLS, or connect to the server's clientPort"
            let detail = "\(server): this port \(problem)"
            let error = ZooKeeperError(.tlsFailed, operation: "connect", detail: detail)
            logOpenFailure(error, level: .error)
            current.withLock { $0?.tlsError = error }
            connectResult.resolve(.failure(error))
        }
    }

    private func hasNeverConnected(_ session: Session) -> Bool { session.epoch == 0 }

    // MARK: Errors

    private var connectionFailures: [ConnectionFailure] {
        client.currentSession?.transport.network?.connectionFailures ?? []
    }

    /// The error to report if the current session cannot connect because the process has no free file descriptor.
    private var descriptorShortage: ZooKeeperError? {
        connectionFailures.first(where: \.isDescriptorShortage).map { .descriptorShortage($0.number) }
    }

    /// Returns the description of a timeout, followed by any known causes.
    func explaining(_ timeout: String) -> String {
        let failures = client.failures
        let outage = current.withLock { $0 }
        let errors = [failures.openError, failures.rejection ?? failures.causeOfLoss, outage?.tlsError].compactMap {
            $0
        }
        var causes = errors.map { "\($0.code): \($0.detail)" }
        causes += connectionFailures.map(\.description)
        // The detail of `hostNotFound` already lists the problems of the lookups.
        if outage != nil, failures.openError?.code != .hostNotFound {
            causes += directory.lookupProblems
        }
        if let code = client.currentSession?.recentBusyCode { causes.append("\(code): \(code.advice)") }
        return causes.isEmpty ? timeout : "\(timeout) (\(causes.joined(separator: "; ")))"
    }

    /// The error that has kept the client's requests from being executed, if its code says more than a timeout does.
    var obstacle: ZooKeeperError? {
        if let code = client.currentSession?.recentBusyCode {
            return ZooKeeperError(code, operation: "", detail: code.advice)
        }
        guard client.state != .connected else { return nil }
        return (client.failures.openError ?? descriptorShortage).flatMap { $0.code == .tooManySessions ? $0 : nil }
    }

    /// The error for a call of `connect` whose timeout has expired.
    var connectTimeoutError: ZooKeeperError {
        if let cause = directory.pendingLookupError ?? client.failures.openError ?? descriptorShortage { return cause }
        let configuration = client.configuration
        let detail = ZooKeeperError.noResponse(
            from: "\(directory.servers)", within: "\(configuration.connectTimeout)", usesTLS: configuration.tls != nil)
        return ZooKeeperError(.connectTimedOut, operation: "connect", detail: explaining(detail))
    }

    /// Explains why a session has ended, if it has neither expired nor failed in a TLS or SASL handshake.
    func error(forRejectionOf session: Session, with code: ZooKeeperError.Code) -> ZooKeeperError {
        let detail =
            switch code {
            case .authenticationFailed: code.advice
            case .invalidTimeout:
                "the servers raised the session timeout from \(client.configuration.sessionTimeout) to "
                    + "\(session.timeout), which exceeds the limit of an hour; \(ZooKeeperError.Code.sessionTimeoutRemedy)"
            default: "the service at \(directory.servers) does not speak ZooKeeper's protocol; check the port"
            }
        return ZooKeeperError(code, operation: "connect", detail: detail)
    }

    /// Returns why the servers rejected the most recent session, if they did so with this code.
    func rejectionDetail(for code: ZooKeeperError.Code) -> String? {
        client.failures.rejection.flatMap { $0.code == code ? $0.detail : nil }
    }
}

extension ZooKeeperError {
    /// Returns the message for a connection timeout, including the likely causes to check.
    package static func noResponse(from servers: String, within time: String, usesTLS: Bool) -> String {
        let port = usesTLS ? "the port and any proxy complete a TLS handshake" : "it does not require TLS"
        return """
            no server at \(servers) responded within \(time): check that a server is running there and is part of a \
            quorum (a read-only member rejects this client), that \(port), and that it has not reached its connection \
            limit
            """
    }
}
