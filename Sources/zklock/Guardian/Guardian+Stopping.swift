import Glibc

/// Computes when to send the stop signal to all processes and when to kill them. All times are ``BootTime`` values.
struct StopPlan: Hashable, Sendable {
    /// When the lease expires.
    var deadline: Int64 = .max
    var killAfter: Int64 = 0
    /// How long before the lease expires all processes must have exited.
    var margin: Int64 = 0
    private(set) var killDue: Int64?
    /// When to stop retrying processes that cannot be killed. This is `nil` until the first kill.
    var killEnd: Int64?
    /// How often a request to stop has been passed on to the processes that outlive the command, and when that is next due.
    var passCount: Int = 0
    var passDue: Int64 = .max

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
        guard let killDue else { return deadline == .max && passCount == 0 ? nil : min(stopDue, passDue) }
        // Repeat the kill every 10 ms to catch processes that were forked during the previous round.
        return killEnd == nil ? killDue : BootTime.now + 10_000_000
    }

    mutating func begin(at now: Int64) {
        guard killDue == nil else { return }
        killDue = deadline == .max ? now + killAfter : min(now + killAfter, deadline - margin)
    }
}

extension Guardian {
    /// Takes the steps of a stop that are due: the stop signal before the lease expires, then SIGKILL, and finally the
    /// report of any processes that survive it.
    mutating func stopWhenDue() {
        guard hasCommand else { return }
        let now = BootTime.now
        if !isLost, now >= stop.stopDue { beginStop(overdue: true) }
        // A kill is scheduled once the stop signal has been sent to all processes, whatever the cause.
        guard let killDue = stop.killDue else { return }
        finishIfAllExited()
        let hasFinished = !hasCommand
        guard !hasFinished, now >= killDue else { return }
        let isFirstKill = stop.killEnd == nil
        if isFirstKill { notify(.killing) }
        // Repeat the kill for a limited time. Count from the first one, which is late if the guardian was suspended.
        let end = stop.killEnd ?? now + Descendants.killTimeout
        stop.killEnd = end
        killAll(until: end)
        if now >= end { finishWithSurvivors() }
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
        // A suspended process cannot handle the signal until it is resumed.
        Descendants.send(stopSignal, SIGCONT, to: processes.search(), includingGroup: child)
        stop.begin(at: BootTime.now)
    }

    /// Passes a request to stop on to the processes that outlive the command: immediately, and then after each `killAfter`.
    /// It sets no kill deadline.
    mutating func askRemainingProcessesToStop() {
        guard let child, stop.passCount == 0 || stop.passDue <= BootTime.now else { return }
        let shortestInterval: Int64 = 100_000_000
        stop.passCount += 1
        stop.passDue = BootTime.now + max(stop.killAfter, shortestInterval)
        processes.passRequestOn(by: stopSignal)
        // A suspended process cannot handle the signal until it is resumed.
        if stop.passCount == 1 { Descendants.send(SIGCONT, to: processes.search(), includingGroup: child) }
        let slow = stop.passCount == 2 ? processes.search().map(\.pid) : []
        if !slow.isEmpty { notify(.slowToStop(ProcessIDs(slow))) }
    }

    /// Kills all processes and exits. Called when zklock has died, because the lease is then no longer renewed.
    mutating func killAllAndExit() -> Never {
        guard hasCommand else { crashRelease.exit() }
        let end = BootTime.now + Descendants.killTimeout
        while BootTime.now < end {
            killAll(until: end)
            reapAll()
            if !hasDescendants() { break }
            // Give the killed processes a moment to exit.
            usleep(2000)
        }
        // A remaining process may still rely on the lock, which must then not be released early.
        if hasDescendants() { crashRelease.session = nil }
        finishWithSurvivors()
        crashRelease.exit()
    }

    private mutating func killAll(until end: Int64) {
        guard let child else { return }
        // The kill of the group can make strays of other processes, so halt it until the search has found them.
        let hasGroup = status == nil || RunningChildren.exist(inGroup: child)
        if hasGroup { kill(-child, SIGSTOP) }
        let found = processes.search()
        if hasGroup { kill(-child, SIGKILL) }
        Descendants.kill(found, startedSince: child, until: end)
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

    /// Returns whether any of the command's processes remain. Orphans are reparented to the guardian, so without
    /// children only strays can remain, which another PID namespace has adopted; see ``CommandProcesses``.
    mutating func hasDescendants() -> Bool {
        // The signal monitor is also a child. Once it is the only one left, `takeTerminalBack` stops it.
        if let monitor = signalMonitor?.pid, status != nil, Descendants.visible.allSatisfy({ $0.pid == monitor }) {
            takeTerminalBack()
        }
        var information = siginfo_t()
        let hasChildren = waitid(P_ALL, 0, &information, WEXITED | WNOHANG | WNOWAIT) == 0 || errno != ECHILD
        hasOnlyStrays = !hasChildren && processes.hasStrays()
        return hasChildren || hasOnlyStrays
    }

    private mutating func finishWithSurvivors() {
        finish(status ?? 0, left: max(Descendants.count, processes.search().count))
    }
}
