import ArgumentParser

struct ElectCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "elect",
        abstract: "Stand for election, run a command while elected, and stand again when the leadership is lost.",
        usage: "zklock elect [<options>] <path> -- <command> [<argument> ...]",
        discussion: """
            This is for a service that must be active on only one of many machines. The leadership is a lock: \
            candidates are served in the order in which they ask, and `zklock ls`, `watch`, `revoke` and `break` show \
            and change who holds it. The command is started when zklock is elected. It finds the lock in ZKLOCK_PATH, \
            its znode in ZKLOCK_NODE and the number of its term in ZKLOCK_TOKEN. That number is larger than that of \
            every earlier leader. It does not count the terms.

            When the leadership is lost, because the servers cannot be reached, or because they or somebody else took \
            it away, everything that the command has started is asked to end (SIGTERM) and killed after --kill-after, \
            as with `zklock run`. Then zklock queues again, behind the others, and starts the command anew when it is \
            elected. When somebody asks for the leadership (`zklock revoke`), the command gets a SIGTERM, and when it \
            has ended, zklock ends what it has left behind (or waits for that, with --wait-for-all) and queues again \
            as well. --signal names another signal for both cases.

            A command that ends by itself gives up the leadership for good: zklock exits as the command did, and the \
            next candidate is elected. A service manager that restarts zklock (systemd, with Restart=always) makes it \
            a candidate again.

            Signals are forwarded to the command; `man zklock` lists the exceptions. A SIGTERM, a SIGINT or Ctrl-C \
            also ends the candidacy, even if the command handles it: zklock exits when the command has ended, even if \
            the leadership is lost in the meantime. A SIGHUP or SIGQUIT ends the candidacy only while zklock waits to \
            be elected, or when the leadership has just been lost.

            Exit status: that of the command (128 + n if signal n ended it, or zklock while it waited); 123 if \
            somebody asked zklock to end and the leadership was lost before the command had ended; 125 if zklock \
            itself failed; 126 if the command cannot be run; 127 if it is not found; 64 for a wrong command line.

            Examples:
              zklock elect /services/importer -- ./importer
              zklock elect --kill-after 8s --session-timeout 40s --label "$(hostname)" /services/importer -- ./importer
              zklock watch /services/importer
            """)

    @OptionGroup var connection: ConnectionOptions
    @OptionGroup var options: CommandOptions

    mutating func validate() throws {
        try options.validate(with: connection)
    }

    func run() throws {
        var plan = try options.plan(connection)
        plan.isElection = true
        try options.carryOut(plan)
    }
}
