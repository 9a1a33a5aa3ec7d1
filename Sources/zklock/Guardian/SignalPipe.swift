import Glibc
import ZooKeeper

/// Delivers signals through a pipe, so that they can be processed outside the signal handler, where very few calls are
/// safe.
enum SignalPipe {
    /// The descriptor to read from. Each byte is the number of a signal.
    static var reader: Int32 { ends.reader }

    /// Installs handlers for the given signals, except for those that are currently ignored. The parent process (such
    /// as `nohup`) ignored them on purpose, and child processes should inherit that.
    static func catchSignals(_ numbers: [Int32]) {
        _ = ends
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

    static func install(_ number: Int32) {
        var action = sigaction()
        action.__sigaction_handler.sa_handler = { number in
            var byte = UInt8(truncatingIfNeeded: number)
            let before = errno
            _ = write(ends.writer, &byte, 1)
            errno = before
        }
        action.sa_flags = SA_RESTART
        sigaction(number, &action, nil)
    }

    /// Returns the signals that have arrived, without blocking.
    static func read() -> [Int32] {
        var buffer = [UInt8](repeating: 0, count: 64)
        let count = Glibc.read(ends.reader, &buffer, buffer.count)
        return count > 0 ? buffer[..<count].map(Int32.init) : []
    }
}

/// The pipe that the signal handler writes to. It is global because a C signal handler cannot capture context.
private let ends: (reader: Int32, writer: Int32) = {
    var descriptors: [Int32] = [-1, -1]
    pipe(&descriptors)
    for descriptor in descriptors {
        _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC)
        // The handler must not block, because that would stall the thread that it interrupted.
        _ = fcntl(descriptor, F_SETFL, O_NONBLOCK)
    }
    return (descriptors[0], descriptors[1])
}()

/// The set of signals that a thread blocks.
struct SignalMask: Sendable {
    private let set: sigset_t

    /// The mask of the calling thread.
    static var current: SignalMask {
        var set = sigset_t()
        pthread_sigmask(SIG_BLOCK, nil, &set)
        return SignalMask(set: set)
    }

    static var all: SignalMask {
        var set = sigset_t()
        sigfillset(&set)
        return SignalMask(set: set)
    }

    static var none: SignalMask {
        var set = sigset_t()
        sigemptyset(&set)
        return SignalMask(set: set)
    }

    func without(_ number: Int32) -> SignalMask {
        var set = set
        sigdelset(&set, number)
        return SignalMask(set: set)
    }

    /// Applies the mask to the calling thread.
    func apply() {
        var set = set
        pthread_sigmask(SIG_SETMASK, &set, nil)
    }

    func withPointer<R>(_ body: (UnsafePointer<sigset_t>) -> R) -> R {
        withUnsafePointer(to: set, body)
    }
}
