import Glibc

/// Standard input, output and error of this process.
enum StandardDescriptors {
    private static let all = [STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO]

    /// Reserves any standard descriptors that were closed when this process started (`2>&-`). Otherwise the next file
    /// or socket would reuse the descriptor number and receive messages intended for the user.
    ///
    /// Writes to a reserved descriptor fail, and child processes still see it as closed. Call this before opening any
    /// file.
    static func reserveClosed() {
        for descriptor in all where fcntl(descriptor, F_GETFD) < 0 {
            // `open` returns the lowest free descriptor, which is this one.
            _ = open("/dev/null", O_RDONLY | O_CLOEXEC)
        }
    }

    /// Redirects standard input and output to `/dev/null`.
    static func detachInputAndOutput() {
        let null = open("/dev/null", O_RDWR | O_CLOEXEC)
        guard null >= 0 else { return }
        dup2(null, STDIN_FILENO)
        dup2(null, STDOUT_FILENO)
        close(null)
    }
}
