import Glibc
import ZooKeeper
import _ZooKeeperProcessControl

extension SignalPipe {
    /// Installs handlers for the given signals, except for those that are currently ignored. The parent process (such
    /// as `nohup`) ignored them on purpose, and child processes should inherit that.
    static func catchSignals(_ numbers: [Int32]) {
        for number in numbers where !isIgnored(number) { install(number) }
    }

    static func isIgnored(_ number: Int32) -> Bool {
        var current = sigaction()
        sigaction(number, nil, &current)
        return unsafeBitCast(current.__sigaction_handler.sa_handler, to: Int.self) == 1
    }

    /// Calls `handler` on a dedicated thread for each caught signal.
    static func forward(to handler: @escaping @Sendable (Int32) -> Void) {
        // Threads in Swift's cooperative pool may have signals blocked, so unblock them on this thread.
        DetachedThread.start("zk-signals") {
            SignalMask.none.apply()
            while true {
                var descriptor = pollfd(fd: reader, events: Int16(POLLIN), revents: 0)
                guard poll(&descriptor, 1, -1) > 0 else { continue }
                for number in read() { handler(number) }
            }
        }
    }

    /// Restores the default action of a signal.
    static func restoreDefault(_ number: Int32) {
        signal(number, SIG_DFL)
    }

    /// Ignores SIGTTOU and SIGPIPE. Writing a message then cannot suspend zklock while the command owns the terminal
    /// (`stty tostop`), or terminate it if the reader has closed the pipe. Call this only after forking the guardian,
    /// because the command must not inherit these settings.
    static func ignoreOutputSignals() {
        signal(SIGTTOU, SIG_IGN)
        signal(SIGPIPE, SIG_IGN)
    }

}
