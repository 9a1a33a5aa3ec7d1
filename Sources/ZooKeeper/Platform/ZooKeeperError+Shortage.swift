#if canImport(Glibc)
import Glibc
#elseif canImport(Musl)
import Musl
#else
import Darwin
#endif

/// Errors for a process that has reached a resource limit.
extension ZooKeeperError {
    static let threadShortage = ZooKeeperError(
        .tooManySessions, operation: "connect",
        detail: "this process cannot start another thread (\(String(cString: strerror(EAGAIN)))); close other clients, "
            + "or raise `ulimit -u` or the container's process limit")

    /// Returns an error if the process cannot open this many file descriptors. Every session needs up to two.
    ///
    /// The resolver and the dynamic linker misreport this condition as a missing host or library.
    static func currentDescriptorShortage(count: Int = 2) -> ZooKeeperError? {
        var descriptors: [Int32] = []
        defer { for descriptor in descriptors { close(descriptor) } }
        while descriptors.count < count {
            let descriptor = open("/", O_RDONLY | O_CLOEXEC)
            guard descriptor >= 0 else { return errno == EMFILE || errno == ENFILE ? descriptorShortage(errno) : nil }
            descriptors.append(descriptor)
        }
        return nil
    }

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
