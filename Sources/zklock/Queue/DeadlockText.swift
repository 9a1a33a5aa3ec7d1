import ZooKeeper
import ZooKeeperLocks
import _ZooKeeperToolArguments

/// Formats deadlocks as human-readable text and as JSON.
struct DeadlockText {
    /// The value of `--servers`, if that option was given.
    private let servers: String?

    init(_ connection: ConnectionOptions) {
        servers = connection.servers.map { _ in connection.connectString }
    }

    func paragraph(_ deadlock: Deadlock) -> String {
        let rows = deadlock.waits.map { wait in
            [
                QueueText.title(wait.lock), QueueText.describe(wait.waiter), "\(wait.waiter.fencingToken)",
                QueueText.describe(wait.blocker), "\(wait.blocker.fencingToken)",
            ]
        }
        return QueueText.aligned([["LOCK", "WAITER", "TOKEN", "BLOCKED BY", "TOKEN"]] + rows)
            + "To end this deadlock, run:\n  \(breakCommand(deadlock))\n"
    }

    func line(_ report: DeadlockReport) -> JSONLine {
        var line = JSONLine()
        line.add("deadlocks", report.deadlocks.map(object))
        line.add("unreadable", report.unreadable.map(\.string))
        return line
    }

    /// Returns the shell command that ends `deadlock`.
    func breakCommand(_ deadlock: Deadlock) -> String {
        let victim = deadlock.victim
        let words =
            ["zklock", "break"] + (servers.map { ["--servers", $0] } ?? [])
            + [(victim.node.parent ?? .root).string, "--token", "\(victim.fencingToken.rawValue)"]
        return words.map(Self.shellWord).joined(separator: " ")
    }

    private func object(_ deadlock: Deadlock) -> JSONLine {
        var line = JSONLine()
        line.add("waits", deadlock.waits.map(Self.object))
        line.add("breakPath", (deadlock.victim.node.parent ?? .root).string)
        line.add("breakToken", deadlock.victim.fencingToken.rawValue)
        line.add("breakCommand", breakCommand(deadlock))
        return line
    }

    private static func object(_ wait: Deadlock.Wait) -> JSONLine {
        var line = JSONLine()
        line.add("path", wait.lock.string)
        for (role, entry) in [("waiter", wait.waiter), ("blocker", wait.blocker)] {
            line.add(role + "Node", entry.node.string)
            line.add(role + "Token", entry.fencingToken.rawValue)
            guard let owner = entry.owner else { continue }
            line.add(role + "Host", owner.host)
            line.add(role + "Pid", Int(owner.pid))
            if let label = owner.label { line.add(role + "Label", label) }
        }
        return line
    }

    /// Quotes `text` for a POSIX shell. Characters that would affect a terminal are written as octal escapes.
    private static func shellWord(_ text: String) -> String {
        let isPlain = text.allSatisfy { $0.isASCIILetterOrDigit || "/-_.,:%".contains($0) }
        if isPlain { return text }
        let parts = text.unicodeScalars.map { scalar -> String in
            guard scalar.isTerminalControl else { return scalar == "'" ? #"'\''"# : String(scalar) }
            let escapes = String(scalar).utf8.map { "\\" + String($0, radix: 8) }.joined()
            return #"'"$(printf '\#(escapes)')"'"#
        }
        return "'\(parts.joined())'"
    }
}
