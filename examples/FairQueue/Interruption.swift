import Glibc
import Locking
import ZooKeeper

/// A signal that interrupted the run.
struct Interruption: Sendable {
    var signal: Int32
    var instant: ContinuousClock.Instant

    /// The exit status that shells use for a process terminated by this signal.
    var exitStatus: Int32 { 128 + signal }

    /// Runs `body` in a task that is cancelled by the first of `signals` or, if `endOfInput` is set, when standard
    /// input is closed.
    ///
    /// The process exits immediately on a second signal, or if it is still running two seconds after standard input was
    /// closed. Call this only once per process.
    static func cancelling<R: Sendable>(
        signals: [Int32],
        endOfInput: Bool = false,
        onAbort: @escaping @Sendable () -> Void = {},
        _ body: @escaping @Sendable () async -> R
    ) async -> (result: R, interruption: Interruption?) {
        let caught = FirstInterruption()
        let task = Task { await body() }
        let pipe = signalPipe
        for number in signals {
            Glibc.signal(number) { number in
                // Only async-signal-safe calls are allowed here. The thread that reads the pipe does the rest.
                var byte = UInt8(truncatingIfNeeded: number)
                let before = errno
                _ = write(signalPipe.writer, &byte, 1)
                errno = before
            }
        }
        // Use a thread, because Dispatch sources occasionally crash on Linux while they are being torn down.
        DetachedThread.start("interruption") {
            wait(pipe.reader, endOfInput: endOfInput) { event in
                switch event {
                case .signal(let number):
                    guard caught.record(Interruption(signal: number, instant: .now)) else {
                        onAbort()
                        _exit(128 + number)
                    }
                case .endOfInput:
                    break
                case .timedOut:
                    // The servers may have exited with the parent process, so a clean shutdown may never finish.
                    _exit(1)
                }
                task.cancel()
            }
        }
        return (await task.value, caught.interruption)
    }

    private final class FirstInterruption: Sendable {
        private let first = Locked<Interruption?>(nil)

        var interruption: Interruption? { first.withLock { $0 } }

        /// Records the interruption unless one is already recorded, and returns whether this one is the first.
        func record(_ interruption: Interruption) -> Bool {
            first.withLock { first in
                guard first == nil else { return false }
                first = interruption
                return true
            }
        }
    }

    private enum WaitEvent {
        case signal(Int32)
        case endOfInput
        case timedOut
    }

    private static func wait(_ signals: Int32, endOfInput: Bool, _ handle: (WaitEvent) -> Void) {
        var descriptors = [pollfd(fd: signals, events: Int16(POLLIN), revents: 0)]
        if endOfInput { descriptors.append(pollfd(fd: STDIN_FILENO, events: Int16(POLLIN), revents: 0)) }
        var milliseconds: Int32 = -1
        while true {
            let count = poll(&descriptors, nfds_t(descriptors.count), milliseconds)
            if count == 0 { handle(.timedOut) }
            guard count > 0 else { continue }
            var byte: UInt8 = 0
            if descriptors[0].revents != 0, read(signals, &byte, 1) == 1 { handle(.signal(Int32(byte))) }
            if descriptors.count == 2, descriptors[1].revents != 0, read(STDIN_FILENO, &byte, 1) == 0 {
                descriptors.removeLast()
                milliseconds = 2000
                handle(.endOfInput)
            }
        }
    }
}

/// The pipe to which the signal handler writes signal numbers. It is global because a handler cannot capture context.
private let signalPipe: (reader: Int32, writer: Int32) = {
    var descriptors: [Int32] = [-1, -1]
    pipe(&descriptors)
    for descriptor in descriptors {
        _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC)
        // A handler that blocked would stall the thread that it interrupted.
        _ = fcntl(descriptor, F_SETFL, O_NONBLOCK)
    }
    return (descriptors[0], descriptors[1])
}()
