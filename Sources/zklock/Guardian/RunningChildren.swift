import Glibc

/// The children of this process that have not exited, according to `waitid`.
///
/// Unlike ``ProcessTree``, this cannot miss a process. `/proc` can be unmounted, and with `hidepid` it omits even a
/// user's own processes if they are set-user-ID or have disabled core dumps. A subreaper adopts its orphaned
/// descendants, so it has no running descendants if it has no running children.
enum RunningChildren {
    /// The largest value that Linux allows for `kernel.pid_max`.
    private static let pidLimit: pid_t = 4_194_304
    /// How long a killed child has to exit before the search continues, in nanoseconds.
    private static let exitTimeout: Int64 = 100_000_000

    static var exist: Bool { exist(P_ALL, 0) }

    static func exist(inGroup group: pid_t) -> Bool { exist(P_PGID, group) }

    /// Kills the children, and the orphans that they leave, by trying each process ID. This is the last resort, because
    /// trying all IDs takes seconds.
    ///
    /// - Parameters:
    ///   - first: Where to begin. Linux assigns IDs in increasing order, so the children usually follow it closely.
    ///   - end: The ``BootTime`` at which to stop searching.
    static func kill(searchingFrom first: pid_t, until end: Int64) {
        guard exist else { return }
        var pid = first
        repeat {
            if exist(P_PID, pid), Glibc.kill(pid, SIGKILL) == 0 {
                // The child's own children can be found only after its exit has made them orphans.
                waitForExit(of: pid, until: min(end, BootTime.now + exitTimeout))
            }
            pid = pid % pidLimit + 1
            // Check only occasionally whether to stop, because that would slow down the search.
            guard pid % 1024 == 0 else { continue }
            if !exist || BootTime.now >= end { return }
        } while pid != first
    }

    private static func waitForExit(of pid: pid_t, until end: Int64) {
        while exist(P_PID, pid), BootTime.now < end { usleep(200) }
    }

    private static func exist(_ kind: idtype_t, _ id: pid_t) -> Bool {
        var information = siginfo_t()
        // Without WEXITED, the call ignores a child once all of its threads have exited.
        return waitid(kind, id_t(id), &information, WSTOPPED | WNOHANG | WNOWAIT) == 0
    }
}
