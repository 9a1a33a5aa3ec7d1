#if PORTABLE || !os(Linux)
/// Replaces the kernel timer that kills this process, which only Linux has. Its initializer always throws.
package struct KillTimer: Sendable {
    package init(for path: NodePath) throws(ZooKeeperError) {
        throw ZooKeeperError(
            .unimplemented, operation: "withWatchdog", path: path,
            detail: "a watchdog needs Linux; run the process in a Linux container, or use fencing instead")
    }

    package func arm(at deadline: Uptime) {}
    package func fire() {}
    package func delete() {}
}
#endif
