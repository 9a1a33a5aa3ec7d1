import ArgumentParser
import Glibc

/// The signal that asks the command to exit. On the command line it is written as `INT`, `SIGINT` or `2`.
struct StopSignal: Hashable, Sendable, ExpressibleByArgument {
    static let defaultSignal = StopSignal(number: SIGTERM)

    let number: Int32

    private static let names: [String: Int32] = [
        "HUP": SIGHUP, "INT": SIGINT, "QUIT": SIGQUIT, "ABRT": SIGABRT, "KILL": SIGKILL, "USR1": SIGUSR1,
        "USR2": SIGUSR2,
        "PIPE": SIGPIPE, "ALRM": SIGALRM, "TERM": SIGTERM, "CONT": SIGCONT, "STOP": SIGSTOP, "TSTP": SIGTSTP,
        "XCPU": SIGXCPU, "VTALRM": SIGVTALRM, "PROF": SIGPROF, "WINCH": SIGWINCH, "IO": SIGIO, "PWR": SIGPWR,
    ]

    static var defaultCompletionKind: CompletionKind { .list(names.keys.sorted()) }

    private init(number: Int32) { self.number = number }

    /// The name that the help text shows for the default value.
    var defaultValueDescription: String { Self.names.first { $0.value == number }?.key ?? String(number) }

    init?(argument: String) {
        let name = argument.uppercased()
        guard let number = Int32(name) ?? Self.names[name.hasPrefix("SIG") ? String(name.dropFirst(3)) : name],
            (1...64).contains(number)
        else { return nil }
        self.number = number
    }
}
