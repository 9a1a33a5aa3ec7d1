import Dispatch
import Glibc
import ZooKeeper

/// Listens for Ctrl-C, SIGTERM, and the closing of a pipe on standard input.
struct ShutdownListener {
    /// Calls `handler` on the first of these events. Sending the same signal again terminates the process.
    func await(_ handler: @escaping @Sendable () -> Void) {
        for number in [SIGINT, SIGTERM] {
            // Ignore the signal so that the Dispatch source handles it, whichever thread it is delivered to.
            signal(number, SIG_IGN)
            let source = DispatchSource.makeSignalSource(signal: number, queue: .global())
            source.setEventHandler { [source] in
                signal(number, SIG_DFL)
                source.cancel()
                handler()
            }
            source.resume()
        }
        var status = stat()
        guard fstat(STDIN_FILENO, &status) == 0, status.st_mode & S_IFMT == S_IFIFO else { return }
        DetachedThread.start("input") {
            var byte: UInt8 = 0
            while read(STDIN_FILENO, &byte, 1) > 0 {}
            handler()
            // The servers may have exited with the parent process, so a clean shutdown may never finish.
            sleep(2)
            _exit(1)
        }
    }
}
