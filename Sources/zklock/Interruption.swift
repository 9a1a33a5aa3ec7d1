import ArgumentParser
import Glibc
import _ZooKeeperMutex
import _ZooKeeperProcessControl

/// A subcommand that must delete its znodes when it is interrupted. Otherwise they would block other clients until the
/// session expires, or remain permanently.
protocol CleansUp: AsyncParsableCommand {}

/// Handles termination signals while a ``CleansUp`` subcommand is running.
enum Interruption {
    private static let signals = [SIGHUP, SIGINT, SIGTERM]
    private static let first = Locked<Int32?>(nil)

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
