internal import CZooKeeper
import Glibc

/// The errors of a process that has reached one of its limits.
extension ZooKeeperError {
    static let threadShortage = ZooKeeperError(
        .tooManySessions, operation: "connect",
        detail: "this process cannot start another thread (\(String(cString: strerror(EAGAIN)))); close other clients, "
            + "or raise `ulimit -u` or the container's limit of processes")

    /// - Parameter number: the value of `errno`.
    static func descriptorShortage(_ number: Int32) -> ZooKeeperError {
        ZooKeeperError(
            .tooManySessions, operation: "connect",
            detail: "this process cannot open another file descriptor (\(String(cString: strerror(number)))); close "
                + "files or other clients, or raise `ulimit -n`")
    }

    /// Returns the error if the process cannot open the two descriptors that every session needs.
    ///
    /// The resolver and the dynamic linker report such a shortage as a missing host or library.
    static func currentDescriptorShortage() -> ZooKeeperError? {
        var ends: [Int32] = [-1, -1]
        guard pipe2(&ends, O_CLOEXEC) == 0 else { return descriptorShortage(errno) }
        for end in ends { close(end) }
        return nil
    }
}
