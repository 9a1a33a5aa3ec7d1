#if canImport(Glibc)
import Glibc
#else
import Darwin
#endif

/// Errors for a process that has reached a resource limit.
extension ZooKeeperError {
    static let threadShortage = ZooKeeperError(
        .tooManySessions, operation: "connect",
        detail: "this process cannot start another thread (\(String(cString: strerror(EAGAIN)))); close other clients, "
            + "or raise `ulimit -u` or the container's process limit")

    /// Returns the error for a process that has run out of file descriptors.
    ///
    /// - Parameter number: The value of `errno`.
    static func descriptorShortage(_ number: Int32) -> ZooKeeperError {
        ZooKeeperError(
            .tooManySessions, operation: "connect",
            detail: "this process cannot open another file descriptor (\(String(cString: strerror(number)))); close "
                + "files or other clients, or raise `ulimit -n`")
    }
}
