import Glibc

/// Computes when to send the stop signal to all processes and when to kill them. All times are ``BootTime`` values.
struct StopPlan: Hashable, Sendable {
    /// When the lease expires.
    var deadline: Int64 = .max
    var killAfter: Int64 = 0
    /// How long before the lease expires all processes must have exited.
    var margin: Int64 = 0
    private(set) var killDue: Int64?
    var isKilling = false

    init() {}

    init(deadline: Int64, killAfter: Int64, margin: Int64) {
        self.deadline = deadline
        self.killAfter = killAfter
        self.margin = margin
    }

    var hasBegun: Bool { killDue != nil }

    /// When to send the stop signal so that the kill still happens before the lease expires.
    var stopDue: Int64 { deadline - margin - killAfter }

    /// When the guardian next has to act, unless an event arrives first.
    var nextDue: Int64? {
        guard let killDue else { return deadline == .max ? nil : stopDue }
        // Repeat the kill every 10 ms to catch processes that were forked during the previous round.
        return isKilling ? BootTime.now + 10_000_000 : killDue
    }

    mutating func begin(at now: Int64) {
        guard killDue == nil else { return }
        killDue = deadline == .max ? now + killAfter : min(now + killAfter, deadline - margin)
    }
}

extension Guardian {
    /// How long to keep retrying processes that cannot be killed, in nanoseconds.
    private static var killTimeout: Int64 { 3_000_000_000 }

    mutating func stopWhenDue() {
        guard child != nil else { return }
        let now = BootTime.now
        if !isLost, now >= stop.stopDue { beginStop(overdue: true) }
        guard let killDue = stop.killDue else { return }
        finishIfAllExited()
        guard child != nil, now >= killDue else { return }
        if !stop.isKilling {
            stop.isKilling = true
            notify(.killing)
        }
        killAll()
        if now >= killDue + Self.killTimeout { finishWithSurvivors() }
    }

    mutating func beginStop(overdue: Bool) {
        guard !isLost else { return }
        isLost = true
        if !stop.hasBegun { stopAll() }
        notify(.stopping(overdue: overdue))
    }

    /// Sends the stop signal to all processes and sets the kill deadline.
    mutating func stopAll() {
        guard let child else { return }
        stop.begin(at: BootTime.now)

        // While the command runs, signal its process group as a whole, as a terminal would.
        let isCommandRunning = status == nil
        if isCommandRunning {
            kill(-child, stopSignal)
            // A suspended process cannot handle the signal until it is resumed.
            kill(-child, SIGCONT)
        }
        for entry in ProcessTree.current().descendants(of: getpid()) {
            let wasSignalledWithGroup = isCommandRunning && entry.group == child
            if wasSignalledWithGroup { continue }
            kill(entry.pid, stopSignal)
            kill(entry.pid, SIGCONT)
        }
    }

    /// Kills all processes and exits. Called when zklock has died, because the lease is then no longer renewed.
    mutating func killAllAndExit() -> Never {
        guard child != nil else { crashRelease.exit() }
        let end = BootTime.now + Self.killTimeout
        while BootTime.now < end {
            killAll()
            reapAll()
            if waitpid(-1, nil, WNOHANG) < 0, errno == ECHILD { break }
            usleep(2000)
        }
        finish(status ?? 0, left: 0)
        crashRelease.exit()
    }

    private func killAll() {
        if let child, status == nil { kill(-child, SIGKILL) }
        ProcessTree.signalDescendants(SIGKILL)
    }

    private mutating func reapAll() {
        var status: Int32 = 0
        while case let pid = waitpid(-1, &status, WNOHANG), pid > 0 {
            if pid == child { self.status = status }
            if pid == signalMonitor?.pid { signalMonitor = nil }
        }
    }

    private mutating func finishIfAllExited() {
        reapAll()
        if !hasDescendants() { finish(status ?? 0, left: 0) }
    }

    /// Returns whether any of the command's processes remain. Orphans are reparented to the guardian, so it has no
    /// descendants if it has no children.
    mutating func hasDescendants() -> Bool {
        // The signal monitor is also a child. Stop it once it is the only one left.
        if let witness = signalMonitor?.pid, status != nil,
            ProcessTree.current().descendants(of: getpid()).allSatisfy({ $0.pid == witness })
        {
            takeTerminalBack()
        }
        var information = siginfo_t()
        return waitid(P_ALL, 0, &information, WEXITED | WNOHANG | WNOWAIT) == 0 || errno != ECHILD
    }

    private mutating func finishWithSurvivors() {
        finish(status ?? 0, left: ProcessTree.current().descendants(of: getpid()).count)
    }
}
