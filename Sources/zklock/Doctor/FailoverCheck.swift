import ZooKeeper
import ZooKeeperLocks
import _ZooKeeperToolArguments

/// Estimates whether a holder keeps its lock when its server or the leader stops responding.
///
/// The estimates follow the steps of the client's `FailoverPolicy`, for a lease with the least time that it can have.
///
/// Because a new leader first writes a snapshot, the check may advise a longer session timeout if the servers store
/// more than about 100,000 znodes. It does not check whether the TLS handshakes of all clients fit into an election.
///
/// If the leader, or the disks of a majority, pause for about `syncLimit` ticks, the servers hold an election. Holders
/// keep their locks within the pause tolerance, but all clients reconnect, and their writes in flight have an unknown
/// outcome. A paused follower affects only its own clients.
///
/// With ZooKeeper's sample configuration, a silent leader stops all grants for more than 10 s, even if a session
/// timeout of 30 s lets the holders keep their locks.
struct FailoverCheck {
    /// A kind of client, which has the default settings apart from its session timeout and tick.
    struct Holder {
        var name: String
        var sessionTimeout: Duration
        /// The time that the holder reserves for stopping its command.
        var killAfter: Duration?

        /// The time from a heartbeat until the holder is stopped.
        fileprivate func available(tick: Duration?) -> Duration {
            remainingLease(tick: tick) - min(killAfter ?? .zero, RunPlan.maximumKillAfter(of: sessionTimeout))
        }

        /// A quarter of the time that the client plans with.
        fileprivate func step(tick: Duration?) -> Duration {
            let margin = killAfter == nil ? .zero : RunPlan.margin(of: sessionTimeout)
            return min(available(tick: tick) - margin, sessionTimeout / 3) / 4
        }

        /// The time from a heartbeat until the lease reaches its stop margin.
        private func remainingLease(tick: Duration?) -> Duration {
            guard let tick else { return sessionTimeout / 3 }
            // A lease counts from a request that preceded the last two quorum writes by at least half a tick. Those
            // writes are one period apart, or about 1/11 of the session timeout if the lease is new.
            let period = sessionTimeout / Session.renewalsPerTimeout
            let age = period * 2 + max(period, tick / 2 + sessionTimeout / 11)
            return max(sessionTimeout / 3, sessionTimeout - age - RunPlan.margin(of: sessionTimeout))
        }
    }

    /// The servers that are currently serving requests.
    var servers: [ServerTiming]
    /// The number of servers in the connect string.
    var listedCount: Int
    var holders: [Holder]
    /// The time to open a session on the slowest server, including TLS and SASL.
    var handshake: Duration
    /// The usual duration of a write.
    var write: Duration
    /// The `tickTime` in the configuration of the holders.
    var configuredTick: Duration?

    private static let recommendedTick = Duration.milliseconds(500)
    private static let recommendedSyncTimeout = recommendedTick * 3
    /// The limit of the profile for network disks, whose clients must know the tick.
    private static let tolerantSyncTimeout = recommendedTick * 8
    /// The value in ZooKeeper's sample configuration.
    private static let usualSyncLimit: Int = 5
    private static let procedure = "\"Change the tick and syncLimit\" in zk-config/ensemble/RUNBOOK.md"

    private var syncTimeout: Duration? { servers.compactMap(\.syncTimeout).max() }
    /// The longest wait for a silent leader that the advice leaves unchanged.
    private var acceptedSyncTimeout: Duration {
        guard configuredTick != nil, let syncTimeout, syncTimeout <= Self.tolerantSyncTimeout else {
            return Self.recommendedSyncTimeout
        }
        return syncTimeout
    }
    private var znodeCount: Int32 { servers.map(\.znodeCount).max() ?? 0 }
    /// An estimate of the time in which a new leader writes its snapshot, before it serves requests.
    private var snapshot: Duration { .microseconds(2) * znodeCount }

    /// The finding if a server does not report its role or accept a session.
    static let unknown = Finding.warning(
        "cannot check whether a holder survives the failure of a server", "fix the problems above, and run doctor again"
    )

    var findings: [Finding] {
        let members = servers.filter { !$0.isStandalone }
        guard listedCount > 1 || !members.isEmpty else { return [] }
        let findings = [stalledServer] + (members.isEmpty ? [] : [silentLeader(members)])
        guard listedCount == 1 || servers.count < listedCount else { return findings }
        let single = Finding.warning(
            "only one server is listed, so a holder survives its failure only if that name leads to other members too",
            "list all members in --servers")
        return [listedCount == 1 ? single : Self.unknown] + findings.filter { if case .ok = $0 { false } else { true } }
    }

    private var stalledServer: Finding {
        let reason = "opening a session takes \(handshake.brief)"
        guard let names = losers(afterSyncTimeout: nil) else {
            return .ok("a holder survives a stalled server: \(reason)")
        }
        return .warning(
            "\(names) can lose a lock if a server stalls: \(reason), and a failover opens two",
            timeoutAdvice)
    }

    private func silentLeader(_ members: [ServerTiming]) -> Finding {
        guard members.allSatisfy({ $0.syncTimeout != nil }), let wait = syncTimeout else {
            let guess = TimeoutCheck(servers: servers).tick.flatMap { tick in
                clientAdvice(afterSyncTimeout: tick * Self.usualSyncLimit).map {
                    "if the servers have tickTime=\(TimeoutCheck.setting(tick)) and the usual syncLimit=\(Self.usualSyncLimit), \($0). To be sure, "
                }
            }
            return .warning(
                "cannot check whether a holder survives a silent leader, because syncLimit is unknown",
                (guess ?? "")
                    + "\(TimeoutCheck.allowConf). ZooKeeper's sample configuration is too slow: see \(Self.procedure)")
        }
        var reason = "the followers replace it after \(wait.brief)"
        if snapshot > .milliseconds(100) {
            reason += ", the new leader needs about \(snapshot.brief) to save \(znodeCount) znodes"
        }
        guard let names = losers(afterSyncTimeout: wait) else {
            guard wait < .seconds(1) else { return .ok("a holder survives a silent leader: \(reason)") }
            return .warning(
                "even a brief pause of the leader causes an election: \(reason)",
                "raise syncLimit until it lasts \(Self.recommendedSyncTimeout.brief)")
        }
        var advice: [String] = []
        var alternative = ""
        if wait > acceptedSyncTimeout, let slowest = members.first(where: { $0.syncTimeout == wait }) {
            alternative =
                clientAdvice(afterSyncTimeout: wait).map { "without changing the servers, \($0); or " }
                ?? ""
            let note = alternative.isEmpty ? " (no session timeout that these servers grant is long enough)" : ""
            advice.append("set \(Self.settings(for: slowest)) on all members, in the steps of \(Self.procedure)\(note)")
        }
        if losers(afterSyncTimeout: min(wait, acceptedSyncTimeout)) != nil { advice.append(timeoutAdvice) }
        return .warning(
            "\(names) can lose a lock if the leader goes silent: \(reason), and opening a session takes "
                + handshake.brief, alternative + advice.joined(separator: "; also "))
    }

    /// Returns advice on client settings that keep a lock while the followers `wait` for a silent leader, and on their
    /// cost. Returns `nil` if the tick is unknown, or no permitted session timeout is long enough.
    private func clientAdvice(afterSyncTimeout wait: Duration) -> String? {
        guard let tick = TimeoutCheck(servers: servers).tick else { return nil }
        var informed = self
        informed.configuredTick = tick
        let stall = "a silent leader still stops all grants for more than \(wait.brief)"
        if informed.losers(afterSyncTimeout: wait) == nil {
            return configuredTick == tick
                ? "these client settings are enough" : "\(TimeoutCheck.advice(toUseTick: tick)) (\(stall))"
        }
        let limit = servers.compactMap(\.timeouts?.upperBound).reduce(ConnectionOptions.sessionTimeouts.upperBound, min)
        guard let shortest = informed.shortestTimeout(afterSyncTimeout: wait).map({ max($0, tick * 2) }),
            shortest <= limit
        else { return nil }
        // Keep the proportion of the profile for network disks, which leaves time for a slow election.
        let timeout = TimeoutCheck.argument(max(shortest, min(wait * 3, .seconds(limit.components.seconds))))
        return
            "use --session-timeout \(timeout) --tick-time \(TimeoutCheck.setting(tick))ms, and the same sessionTimeout and "
            + "tickTime in applications (a crashed client then keeps its locks for \(timeout), and \(stall))"
    }

    /// Returns the settings that shorten the wait for a silent leader, and keep the server's other limits.
    private static func settings(for server: ServerTiming) -> String {
        let tick = server.reportedTick ?? recommendedTick
        guard tick > recommendedTick else { return "syncLimit=\(Int(recommendedSyncTimeout / tick))" }
        var settings = [("tickTime", TimeoutCheck.setting(recommendedTick)), ("syncLimit", 3)]
        if let limit = server.initTimeout {
            settings.append(("initLimit", Int64((limit / recommendedTick).rounded(.up))))
        }
        if let timeouts = server.timeouts {
            settings.append(("minSessionTimeout", TimeoutCheck.setting(timeouts.lowerBound)))
            settings.append(("maxSessionTimeout", TimeoutCheck.setting(timeouts.upperBound)))
        }
        return settings.map { "\($0)=\($1)" }.joined(separator: ", ")
    }

    /// - Parameter wait: How long the followers wait for a silent leader, or `nil` if another server has stalled.
    private func survives(_ holder: Holder, afterSyncTimeout wait: Duration?) -> Bool {
        let step = holder.step(tick: configuredTick)
        let available = holder.available(tick: configuredTick)
        // During the election, the temporary session can spend one attempt on the old leader.
        let start = wait.map { $0 + snapshot + min(step, .seconds(1)) * 1.5 } ?? step
        // The temporary session connects and commits twice, and then the session connects and commits.
        return max(start, step) + step / 2 + handshake * 2 + write * 3 <= available
    }

    private func losers(afterSyncTimeout wait: Duration?) -> String? {
        let losers = holders.filter { !survives($0, afterSyncTimeout: wait) }
        guard !losers.isEmpty else { return nil }
        return losers.map { "\($0.name) (session timeout \($0.sessionTimeout.brief))" }.joined(separator: " and ")
    }

    /// One session timeout for both failures, assuming that the advice for the servers is followed too.
    private var timeoutAdvice: String {
        let wait = syncTimeout.map { min($0, acceptedSyncTimeout) }
        let inApplications = holders.contains { $0.killAfter == nil && !survives($0, afterSyncTimeout: wait) }
        return shortestTimeout(afterSyncTimeout: wait).map {
            TimeoutCheck(servers: servers).advice(toUse: $0, inApplications: inApplications)
        }
            ?? "use servers that are closer to this machine"
    }

    private func shortestTimeout(afterSyncTimeout wait: Duration?) -> Duration? {
        // Recommend a margin, so that the next measurement does not lead to another warning.
        var slower = self
        slower.handshake = handshake * 1.2
        slower.write = write * 1.2
        let longest = ConnectionOptions.sessionTimeouts.upperBound
        return (1...longest.components.seconds).lazy.map { Duration.seconds($0) }.first { timeout in
            holders.allSatisfy { holder in
                var holder = holder
                holder.sessionTimeout = timeout
                return slower.survives(holder, afterSyncTimeout: wait)
            }
        }
    }
}

extension FailoverCheck {
    /// Returns the time to open a session on the slowest of the servers that accept one.
    static func measureHandshake(with servers: [ServerTiming], _ configuration: ZooKeeperClient.Configuration) async
        -> Duration?
    {
        var configuration = configuration
        configuration.followsReconfiguration = false
        var times: [Duration] = []
        for server in servers {
            configuration.servers = server.name
            var attempts: [Duration] = []
            // The first handshakes of a server or a client take longer than later ones.
            for _ in 0..<2 {
                let start = ContinuousClock.now
                guard let client = try? await ZooKeeperClient.connect(configuration) else { break }
                attempts.append(.now - start)
                await client.close()
            }
            if let time = attempts.min() { times.append(time) }
        }
        return times.max()
    }
}
