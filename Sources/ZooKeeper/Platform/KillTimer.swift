// This file is outside `Linux`, because the manifest omits that folder on a Mac even if the target is Linux.
#if os(Linux)
#if canImport(Glibc)
import Glibc
#elseif canImport(Musl)
import Musl
#endif

/// A kernel timer that kills this process. It needs no thread, and also fires while the process is stopped.
package struct KillTimer: Sendable {
    /// The boot clock's reading at ``Uptime/origin``. A delay between the two reads can only make a sample too small.
    private static let origin: Duration = (0..<3).reduce(.zero) { best, _ in
        max(best, .nanoseconds(BootClock.nanoseconds) - (Uptime.now - .origin))
    }

    private static let seccompRemedy: String =
        "allow timer_create, timer_settime, timer_delete and kill in its seccomp profile"

    private let path: NodePath
    /// The `timer_t`, which is a number in the form of a pointer.
    private let id: Int

    /// Creates a timer without a deadline. Balance this with one call of ``delete()``.
    package init(for path: NodePath) throws(ZooKeeperError) {
        // The kernel discards the signal if it is addressed to the first process of a PID namespace.
        guard getpid() != 1 else {
            throw Self.error(
                path,
                "the kernel cannot kill this process, because it has PID 1; start it under an init process, for "
                    + "example with `docker run --init`")
        }
        var event = sigevent()
        var timer = timer_t?.none
        event.sigev_notify = Int32(SIGEV_SIGNAL)
        event.sigev_signo = SIGKILL
        guard timer_create(CLOCK_BOOTTIME, &event, &timer) == 0 else {
            throw Self.error(
                path,
                "this process cannot create a timer (\(String(cString: strerror(errno)))); raise `ulimit -i`, or "
                    + Self.seccompRemedy)
        }
        self.path = path
        id = Int(bitPattern: timer)
    }

    /// Replaces the deadline. It is absolute, so that a pause of the process during this call cannot postpone it.
    ///
    /// If this method throws, the previous deadline remains.
    package func arm(at deadline: Uptime) throws(ZooKeeperError) {
        var setting = itimerspec()
        setting.it_value = timespec(clockTime: Self.origin + (deadline - .origin))
        guard timer_settime(timer_t(bitPattern: id), TIMER_ABSTIME, &setting, nil) == 0 else {
            let cause = String(cString: strerror(errno))
            throw Self.error(path, "this process cannot set a timer (\(cause)); \(Self.seccompRemedy)")
        }
    }

    /// Kills the process before the calling thread can do anything else.
    package func fire() {
        // If the call is denied, exit with the status that a shell reports for the signal.
        if kill(getpid(), SIGKILL) != 0 { _exit(128 + SIGKILL) }
    }

    /// Deletes the timer, or at least disarms it if the deletion is denied.
    package func delete() {
        guard timer_delete(timer_t(bitPattern: id)) != 0 else { return }
        var disarmed = itimerspec()
        timer_settime(timer_t(bitPattern: id), 0, &disarmed, nil)
    }

    private static func error(_ path: NodePath, _ detail: String) -> ZooKeeperError {
        ZooKeeperError(.unimplemented, operation: "withWatchdog", path: path, detail: detail)
    }
}
#else
/// Replaces the kernel timer that kills this process, which only Linux has. Its initializer always throws.
package struct KillTimer: Sendable {
    package init(for path: NodePath) throws(ZooKeeperError) {
        throw ZooKeeperError(
            .unimplemented, operation: "withWatchdog", path: path,
            detail: "a watchdog needs Linux; run the process in a Linux container, or use fencing instead")
    }

    package func arm(at deadline: Uptime) throws(ZooKeeperError) {}
    package func fire() {}
    package func delete() {}
}
#endif
