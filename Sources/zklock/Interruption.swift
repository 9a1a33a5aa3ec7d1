import ArgumentParser
import Glibc
import _ZooKeeperMutex
import _ZooKeeperProcessControl

/// A subcommand that must delete its znodes when it is interrupted. Otherwise they would block other clients until the
/// session expires, or remain permanently.
protocol CleansUp: AsyncParsableCommand {}

/// Handles the termination signals of subcommands that run no command.
enum Interruption {
    private static let signals = [SIGHUP, SIGINT, SIGTERM]
    private static let first = Locked<Int32?>(nil)

    /// Makes termination signals end zklock even if it is the first process of a container, for which the kernel
    /// discards every signal that has no handler. A subcommand may replace these handlers.
    static func emulateDefaultActionsInFirstProcess() {
        guard getpid() == 1 else { return }
        for number in signals + [SIGQUIT] where !SignalPipe.isIgnored(number) { signal(number) { _exit(128 + $0) } }
    }

    /// Installs handlers so that the first signal cancels `task` and a second one terminates zklock immediately.
    static func cancelOnSignal(_ task: Task<Void, Never>) {
        SignalPipe.catchSignals(signals)
        SignalPipe.forward { number in
            let isFirst = first.withLock { first in
                defer { first = first ?? number }
                return first == nil
            }
            if isFirst { task.cancel() } else { RunOutcome(signal: number).terminate() }
        }
    }

    /// Terminates zklock according to the signal that it received, if any.
    static func exitIfSignalled() {
        if let number = first.withLock({ $0 }) { RunOutcome(signal: number).terminate() }
    }
}
