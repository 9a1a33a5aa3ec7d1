import ArgumentParser
import Glibc
import _ZooKeeperToolArguments

/// The raw argument bytes and the signal mask that this process was started with.
enum RawArguments {
    /// The signal mask of the main thread, read before any other thread exists.
    static let originalMask = SignalMask.current

    /// The command to run, which is everything after the first `--`. It is kept as bytes because arguments need not be
    /// valid text.
    static var command: [[CChar]] { Array(ProcessArguments.bytes.drop { strcmp($0, "--") != 0 }.dropFirst()) }

    /// Returns the arguments to pass to ArgumentParser. The command to run is reduced to its name, because parsing time
    /// is quadratic in the number of arguments.
    static func argumentsToParse(_ arguments: [String]) -> [String] {
        guard ["run", "elect"].contains(arguments.first), let end = arguments.firstIndex(of: "--") else {
            return arguments
        }
        return Array(arguments.prefix(end + 2))
    }

    /// Throws if the shell has split the value of `--once-per`. It may also have replaced each `*` with file names, so the
    /// parser would complain about the lock's path.
    static func rejectUnquotedCronExpression(in arguments: [String]) throws {
        let rest = arguments.prefix { $0 != "--" }.drop { $0 != "--once-per" && !$0.hasPrefix("--once-per=") }
        let words =
            (rest.first?.split(separator: "=", maxSplits: 1).dropFirst().map(String.init) ?? []) + rest.dropFirst()
        guard arguments.first == "run", words.prefix(while: { !$0.hasPrefix("-") && !$0.hasPrefix("/") }).count >= 5,
            words[0].allSatisfy(\.isNumber) || (try? RunInterval(argument: words[0])) == nil
        else { return }
        throw ValidationError("put the cron expression in quotes, as in --once-per '0 6 * * *'")
    }
}
