import ArgumentParser

struct ElectCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "elect",
        abstract: "Run a command while elected leader, and rejoin the election if leadership is lost.",
        usage: "zklock elect [<options>] <path> -- <command> [<argument> ...]",
        discussion: """
            Use this for a service that must be active on only one of several machines. Leadership is a lock: \
            candidates are elected in the order in which they join, and you can inspect or change the leader with \
            `zklock ls`, `watch`, `revoke` and `break`. zklock starts the command when it is elected. The command \
            receives the lock path in ZKLOCK_PATH, its znode in ZKLOCK_NODE and its term number in ZKLOCK_TOKEN. The \
            term number is greater than that of every earlier leader, but the numbers are not consecutive.

            Leadership is lost if the servers are unreachable, if they expire the session, or if another client breaks \
            the lock. As with `zklock run`, the command and all processes that it started then receive SIGTERM and are \
            killed after --kill-after. zklock rejoins at the back of the queue and restarts the command when it is \
            elected again.

            If another client revokes the leadership (`zklock revoke`), the command receives SIGTERM. Once it has \
            exited, zklock signals any processes that it left behind (unless you pass --wait-for-all), waits for them \
            and rejoins the queue. Use --signal to send a different signal on both loss and revocation.

            If the command exits by itself, zklock leaves the election and exits with the command's status, and the \
            next candidate is elected. To rejoin automatically, let a service manager restart zklock (for example, \
            systemd with Restart=always).

            Signals are forwarded to the command; `man zklock` lists the exceptions. SIGTERM, SIGINT and Ctrl-C also \
            end the candidacy, even if the command handles the signal: zklock exits once the command has exited, even \
            if leadership is lost in the meantime. SIGHUP and SIGQUIT end the candidacy only while zklock is waiting \
            to be elected, or when leadership has just been lost.

            Exit status: the command's own status (128 + n if signal n terminated the command, or terminated zklock \
            while it was waiting); 123 if zklock was asked to exit and leadership was lost before the command exited; \
            125 if zklock itself failed; 126 if the command cannot be run; 127 if it is not found; 64 for a usage \
            error.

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
        try options.execute(plan)
    }
}
