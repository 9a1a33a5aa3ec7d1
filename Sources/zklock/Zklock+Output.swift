import ArgumentParser
import Glibc
import ZooKeeper
import ZooKeeperLocks
import _ZooKeeperMutex
import _ZooKeeperToolArguments

/// Output and process termination.
extension Zklock {
    /// The `errno` of the first failed write to standard output.
    private static let outputError = Locked<Int32?>(nil)

    /// Writes to standard output. A failure is recorded, and ``finish()`` reports it when zklock exits.
    ///
    /// - Returns: Whether the write succeeded. If it did not, the caller should stop producing output.
    @discardableResult
    static func writeOutput(_ text: String) -> Bool {
        guard let code = Terminal.failure(writing: text) else { return true }
        outputError.withLock { $0 = $0 ?? code }
        return false
    }

    /// Writes a message to standard error, as one line without control characters.
    static func printMessage(_ text: String) {
        Terminal.write("zklock: \(text.sanitized)\n", to: STDERR_FILENO)
    }

    /// Exits with 0, or with 125 if a write to standard output failed. A broken pipe is not a failure, because a reader
    /// such as `head` closes the pipe once it has read enough.
    static func finish() -> Never {
        if let code = outputError.withLock({ $0 }), code != EPIPE {
            printMessage("cannot write to standard output: \(String(cString: strerror(code)))")
            Glibc.exit(ExitStatus.failed.rawValue)
        }
        Glibc.exit(0)
    }

    /// Prints the message for `error` and exits with the matching status. ArgumentParser also reports a request for
    /// help as an error.
    static func terminate(with error: any Error) -> Never {
        if error is ZklockError || error is LockError || error is ZooKeeperError {
            printMessage(Remedy.message(for: error))
            Glibc.exit(ExitStatus.failed.rawValue)
        }
        let status = exitCode(for: error)
        var text = fullMessage(for: error)
        if status.isSuccess {
            if ProcessArguments.text.first?.hasPrefix("--generate-completion-script") == true {
                text = Completions.withCommands(text)
            }
            if !text.isEmpty { writeOutput(text + "\n") }
            finish()
        }
        if !text.isEmpty { Terminal.write(text + "\n", to: STDERR_FILENO) }
        Glibc.exit(status.rawValue)
    }
}
