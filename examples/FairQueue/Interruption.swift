import Glibc
import ZooKeeper
import _ZooKeeperMutex
import _ZooKeeperProcessControl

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
        for number in signals { SignalPipe.install(number) }
        // Use a thread, because Dispatch sources occasionally crash on Linux while they are being torn down.
        DetachedThread.start("interruption") {
            wait(endOfInput: endOfInput) { event in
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

    private static func wait(endOfInput: Bool, _ handle: (WaitEvent) -> Void) {
        var descriptors = [pollfd(fd: SignalPipe.reader, events: Int16(POLLIN), revents: 0)]
        if endOfInput { descriptors.append(pollfd(fd: STDIN_FILENO, events: Int16(POLLIN), revents: 0)) }
        var milliseconds: Int32 = -1
        while true {
            let count = poll(&descriptors, nfds_t(descriptors.count), milliseconds)
            if count == 0 { handle(.timedOut) }
            guard count > 0 else { continue }
            for number in SignalPipe.read() { handle(.signal(number)) }
            var byte: UInt8 = 0
            if descriptors.count == 2, descriptors[1].revents != 0, read(STDIN_FILENO, &byte, 1) == 0 {
                descriptors.removeLast()
                milliseconds = 2000
                handle(.endOfInput)
            }
        }
    }
}
