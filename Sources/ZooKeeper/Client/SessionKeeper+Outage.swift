import Locking
import Logging

/// Explains, in the log and in errors, why the client has no connection.
extension SessionKeeper {
    struct Outage {
        let start = Uptime.now
        /// The failures that have been logged, each of which is logged once.
        var logged: Set<ConnectionFailures.Failure> = []
    }

    /// Notes that the client has no connection. A short outage is routine, so warnings begin only after a quarter of the
    /// session timeout, or after a second if the client has never been connected.
    func beginOutage() {
        guard makeTransport == nil else { return }
        let outage = Outage()
        let hasWorked = core.withLock { core -> Bool? in
            guard core.outage == nil else { return nil }
            core.outage = outage
            return core.hasWorked
        }
        guard let hasWorked else { return }
        if hasWorked { logRoutine("lost the connection; reconnecting") }
        let timeout = currentSession?.timeout ?? configuration.sessionTimeout
        reportOutage(since: outage.start, after: hasWorked ? timeout / 4 : .seconds(1))
    }

    func endOutage(_ session: Session) {
        guard let outage = core.withLock({ $0.outage.take() }), first.current != nil else { return }
        logRoutine(
            "connected to a server",
            [
                "zookeeper.server": "\(session.server ?? "?")",
                "zookeeper.outage": "\((Uptime.now - outage.start).milliseconds) ms",
            ])
    }

    private func logRoutine(_ message: Logger.Message, _ metadata: Logger.Metadata = [:]) {
        if logger.logLevel <= .info, logOutlet.admits() { logger.report(.info, message, metadata: metadata) }
    }

    private func reportOutage(since start: Uptime, after delay: Duration) {
        TimerThread.shared.schedule(at: .now + delay) { [weak self] in
            guard let self, broadcast.state != .closed else { return }
            let failures = connectionFailures
            let unlogged = core.withLock { core -> [ConnectionFailures.Failure]? in
                guard let outage = core.outage, outage.start == start else { return nil }
                core.outage?.logged.formUnion(failures)
                return failures.filter { !outage.logged.contains($0) }
            }
            guard let unlogged else { return }
            for failure in unlogged {
                logger.report(
                    .warning, "cannot connect to a server; retrying",
                    metadata: ["zookeeper.server": "\(failure.server)", "zookeeper.error": "\(failure.reason)"])
            }
            reportOutage(since: start, after: .seconds(1))
        }
    }

    private var connectionFailures: [ConnectionFailures.Failure] {
        currentSession?.carrier.bridge?.inbox.failures.all ?? []
    }

    /// Returns the description of a timeout, followed by its causes as far as they are known.
    func explaining(_ timeout: String) -> String {
        let errors = core.withLock { [$0.obstacle, $0.rejection] }.compactMap { $0 }
        var causes = errors.map { "\($0.code): \($0.detail)" }
        causes += currentSession?.carrier.bridge?.inbox.failures.causes ?? []
        if let code = logOutlet.recentBusyCode { causes.append("\(code): \(code.advice)") }
        return causes.isEmpty ? timeout : "\(timeout) (\(causes.joined(separator: "; ")))"
    }
}

extension ZooKeeperClient {
    /// Returns the description of a timeout, followed by the reasons why the servers are unavailable, if any are known.
    package func explaining(_ timeout: String) -> String { keeper.explaining(timeout) }
}
