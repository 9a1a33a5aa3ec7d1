/// Checks the observations of all workers: guarded writes, the key set, overload bursts, the scheduled job and the
/// final inspections.
struct ObservationChecker {
    /// How much of each workload a run has exercised.
    struct Statistics: Encodable, Equatable {
        /// How many guarded writes committed while their lease was held.
        var guardedWrites = 0
        /// How many guarded writes were rejected after the next holder had been granted the lock.
        var rejectedGuardedWrites = 0
        /// How often `withLocks` was granted the key set.
        var keySetGrants = 0
        /// The largest number of single keys that a client was granted ahead of one of its own `withLocks` calls.
        var mostOvertakes = 0
        /// How many calls in overload bursts were granted their key.
        var overloadGrants = 0
        /// How many periods of the scheduled job were seen to be complete.
        var completedPeriods = 0
        /// How many sessions were inspected at the end.
        var inspections = 0
    }

    /// The number of overtakes above which a `withLocks` call is starving. An attempt to enter the queues takes a few
    /// round trips, and the client's single keys are granted one after another, so each attempt allows only a few.
    static let overtakeLimit = 20

    private(set) var statistics = Statistics()
    private var found: [String] = []
    private var jobStarts: [(token: Int64, period: Int64)] = []
    /// How many attempts of each period were the last ones of their instances.
    private var jobStops: [Int64: Int] = [:]
    /// The earliest attempt that completed each period.
    private var completions: [Int64: Int] = [:]

    /// Adds the observations of one worker process, in the order of its journal.
    mutating func add(_ observations: [Observation], of process: Substring, wasKilled: Bool) {
        var unfinishedCalls: Int?
        for observation in observations {
            switch observation {
            case .guardedWrite(let path, let token, let isLate, let isCommitted):
                if isCommitted, !isLate { statistics.guardedWrites += 1 }
                if isLate, !isCommitted { statistics.rejectedGuardedWrites += 1 }
                guard isLate, isCommitted else { continue }
                found.append("\(path): a write guarded by token \(token) committed after the next holder was granted")
            case .keySetCall(let isGranted, let overtakes, let failure):
                if isGranted { statistics.keySetGrants += 1 }
                statistics.mostOvertakes = max(statistics.mostOvertakes, overtakes)
                if let failure { found.append("\(Paths.keySet): withLocks failed in worker \(process): \(failure)") }
                guard overtakes > Self.overtakeLimit else { continue }
                found.append(
                    "\(Paths.keySet): withLocks starved in worker \(process), behind \(overtakes) later single keys")
            case .overloadBegan(let calls): unfinishedCalls = calls
            case .overloadEnded(let grants, let failures, let failure):
                unfinishedCalls = nil
                statistics.overloadGrants += grants
                guard let failure else { continue }
                found.append(
                    "\(Paths.overload): \(failures) calls failed in worker \(process), the first with \(failure)")
            case .jobStarted(let period, let token): jobStarts.append((token, period))
            case .jobStopped(let period): jobStops[period, default: 0] += 1
            case .jobCompleted(let period, let attempt):
                completions[period] = min(attempt, completions[period] ?? attempt)
                statistics.completedPeriods = completions.count
            case .connection: break
            case .inspection(let leftovers):
                statistics.inspections += 1
                found += leftovers.map { "\($0) was left behind in the open session of worker \(process)" }
            }
        }
        if let unfinishedCalls, !wasKilled {
            found.append("\(Paths.overload): a burst of \(unfinishedCalls) calls never ended in worker \(process)")
        }
    }

    var violations: [String] { found + jobViolations }

    /// Runs are ordered by token, not by time, because a paused worker can start its body after it has lost the lock.
    private var jobViolations: [String] {
        let periods = jobStarts.sorted { $0 < $1 }.map(\.period)
        var violations = zip(periods, periods.dropFirst()).filter { $1 < $0 }.map {
            "\(Paths.job): period \($1) ran after period \($0)"
        }
        for (period, starts) in Dictionary(periods.map { ($0, 1) }, uniquingKeysWith: +).sorted(by: <) {
            if let attempt = completions[period], starts > attempt {
                violations.append(
                    "\(Paths.job): period \(period) ran \(starts) times, but attempt \(attempt) completed it")
            } else if starts - jobStops[period, default: 0] > Work.maximumJobAttempts {
                violations.append(
                    "\(Paths.job): period \(period) ran \(starts) times, but the limit is \(Work.maximumJobAttempts)")
            }
        }
        let started = Set(periods)
        return violations
            + completions.keys.sorted().filter { !started.contains($0) }.map {
                "\(Paths.job): period \($0) is recorded as complete, but never ran"
            }
    }
}
