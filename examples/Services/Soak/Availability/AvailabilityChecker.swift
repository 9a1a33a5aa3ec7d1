/// Finds needless losses: locks that were lost although the conditions for keeping them held.
///
/// The conditions are checked against measurements as well as the injected faults. A busy machine therefore reduces the
/// number of faults that meet them, instead of causing violations.
///
/// The checker examines the period from 2 s before the latest fault until the loss, or the last 4 s if they had no
/// fault. A loss is excused by:
///
/// - `overlapping-faults`: a second fault of servers or connections.
/// - `uncovered-fault`: delayed traffic, two killed servers, or a restart of all without a break.
/// - `new-lease`: a grant between 0.5 s before and 1 s after the start of the fault.
/// - `new-connection`: a client that was not connected throughout the 2 s before the fault.
/// - `overloaded-worker`: an overload burst in the worker.
/// - `delayed-worker`: more than 0.2 s in which the worker was paused, or a thread of its client was over 90% busy or
///   waiting for a CPU.
/// - `delayed-servers`: the same total including the slow writes of the working servers, with a limit of 0.87 s if the
///   fault pauses the whole ensemble. A write through each proxy every 50 ms finds them, and records those of 40 ms or
///   more in `server-N.delays`.
struct AvailabilityChecker {
    typealias Injection = AvailabilityEvidence.Injection
    typealias Holder = AvailabilityEvidence.Holder
    typealias Hold = AvailabilityEvidence.Hold

    /// A reason why a holder may lose its lock.
    enum Excuse: String {
        case overlappingFaults = "overlapping-faults"
        case uncoveredFault = "uncovered-fault"
        case newLease = "new-lease"
        case newConnection = "new-connection"
        case overloadedWorker = "overloaded-worker"
        case delayedWorker = "delayed-worker"
        case delayedServers = "delayed-servers"
    }

    let evidence: AvailabilityEvidence
    let sessionTimeout: Duration

    /// The total delay of a worker and the working servers that still leaves time for a failover, which has about 1/4
    /// of the session timeout.
    private var delayAllowance: Duration { sessionTimeout / 20 }
    /// The documented pause tolerance, less two writes and the part of a pause that a witness can miss.
    private var pauseAllowance: Duration { sessionTimeout / 4 - sessionTimeout / 50 - Witness.interval }
    /// No lease outlasts a stall of this length.
    private var fatalStall: Duration { sessionTimeout * 2 / 3 }

    func check() -> (statistics: AvailabilityStatistics, violations: [String]) {
        var statistics = AvailabilityStatistics()
        var violations = [String]()
        for holder in evidence.holders {
            for hold in holder.holds where hold.isLost {
                if let excuse = excuse(for: hold, of: holder, at: hold.time.upperBound) {
                    statistics.excusedLosses[excuse.rawValue, default: 0] += 1
                } else {
                    violations.append(timeline(of: hold, of: holder))
                }
            }
        }
        statistics.needlessLosses = violations.count
        for injection in evidence.injections where injection.fault.effect != nil {
            var count = statistics.faults[injection.fault.rawValue] ?? .init()
            count.injected += 1
            if evidence.holders.contains(where: { isTested($0, by: injection) }) {
                count.metConditions += 1
                if needsFailover(injection) { count.neededFailover += 1 }
            }
            statistics.faults[injection.fault.rawValue] = count
        }
        return (statistics, violations)
    }

    /// Returns whether the fault affected the holder, and a loss would have been reported as needless.
    private func isTested(_ holder: Holder, by injection: Injection) -> Bool {
        let onset = injection.time.lowerBound
        guard let server = holder.server(at: onset),
            injection.servers.contains(server) || injection.fault.effect == .pausesEnsemble,
            let hold = holder.holds.first(where: { $0.time.contains(onset) }),
            hold.isLost || hold.time.contains(onset + fatalStall)
        else { return false }
        return excuse(for: hold, of: holder, at: min(hold.time.upperBound, onset + fatalStall)) == nil
    }

    private func needsFailover(_ injection: Injection) -> Bool {
        // An old address never responds again.
        if injection.fault == .changeAddresses { return true }
        let isStall = injection.fault.effect == .stallsServer || injection.fault.silencesLeader
        return isStall && injection.time.length >= fatalStall
    }

    /// Returns the first condition that does not hold for a loss at `time`, or `nil` if that loss would be needless.
    private func excuse(for hold: Hold, of holder: Holder, at time: Duration) -> Excuse? {
        let (cause, window) = circumstances(at: time)
        if let cause {
            let onset = cause.time.lowerBound
            if evidence.injections.count(where: { $0.time.touches(window) }) > 1 { return .overlappingFaults }
            if cause.fault.effect == nil { return .uncoveredFault }
            // A grant just after the onset may have been in flight before it.
            if (onset - sessionTimeout / 8...onset + sessionTimeout / 4).contains(hold.time.lowerBound) {
                return .newLease
            }
            guard let connection = holder.connections.last(where: { $0.time <= onset }), connection.server != nil,
                connection.time <= window.lowerBound
            else { return .newConnection }
        }
        if holder.overloads.contains(where: { $0.touches(window) }) { return .overloadedWorker }
        if holder.delays.length(in: window) > delayAllowance { return .delayedWorker }

        let delays = holder.delays + serverDelays(despite: cause)
        guard let cause, cause.fault.effect == .pausesEnsemble else {
            return delays.length(in: window) > delayAllowance ? .delayedServers : nil
        }
        let before = delays.length(in: window.lowerBound..<cause.time.lowerBound)
        return before > delayAllowance || delays.length(in: window) > pauseAllowance ? .delayedServers : nil
    }

    /// Returns the latest fault that can have caused a loss at `time`, and the period in which the conditions must hold.
    private func circumstances(at time: Duration) -> (cause: Injection?, window: Range<Duration>) {
        let lease = (time - sessionTimeout)..<time
        let cause = evidence.injections.filter { $0.time.touches(lease) }.max {
            $0.time.lowerBound < $1.time.lowerBound
        }
        return (cause, cause.map { ($0.time.lowerBound - sessionTimeout / 2)..<time } ?? lease)
    }

    /// Returns the delays of all servers, except that those which the fault affects count only until it begins.
    private func serverDelays(despite cause: Injection?) -> [Range<Duration>] {
        evidence.serverDelays.flatMap { server, delays in
            guard let cause, cause.servers.contains(server) else { return delays }
            return delays.map { $0.clamped(to: .zero..<cause.time.lowerBound) }
        }
    }

    private func timeline(of hold: Hold, of holder: Holder) -> String {
        let (cause, window) = circumstances(at: hold.time.upperBound)
        var events = [(hold.time.lowerBound, "granted"), (hold.time.upperBound, "lost")]
        let first = holder.connections.lastIndex { $0.time <= window.lowerBound } ?? 0
        for (time, server) in holder.connections[first...] where time < window.upperBound + sessionTimeout {
            events.append((time, server.map { "connected to server \($0 + 1)" } ?? "disconnected"))
        }
        if let cause {
            let servers = cause.servers.sorted().map { "server \($0 + 1)" }.joined(separator: " and ")
            events.append(
                (cause.time.lowerBound, "\(cause.fault.rawValue) on \(servers) for \(cause.time.length.seconds) s"))
        }
        return "needless loss in worker \(holder.name): "
            + events.sorted { $0.0 < $1.0 }.map { "\($0.seconds) s \($1)" }.joined(separator: ", ")
            + "; the worker was delayed for \(holder.delays.length(in: window).seconds) s, and the working servers for "
            + "\(serverDelays(despite: cause).length(in: window).seconds) s"
    }
}

extension Range<Duration> {
    fileprivate var length: Duration { upperBound - lowerBound }

    /// Unlike `overlaps`, this includes an empty range, which stands for a single event.
    fileprivate func touches(_ other: Self) -> Bool { lowerBound <= other.upperBound && other.lowerBound <= upperBound }
}

extension [Range<Duration>] {
    /// Returns how much of `window` is covered by at least one of the periods.
    fileprivate func length(in window: Range<Duration>) -> Duration {
        var total = Duration.zero
        var rest = window
        for period in filter(window.overlaps).sorted(by: { $0.lowerBound < $1.lowerBound }) {
            let part = period.clamped(to: rest)
            total += part.length
            rest = part.upperBound..<rest.upperBound
        }
        return total
    }
}
