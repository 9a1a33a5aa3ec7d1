import Glibc

/// The raw argument bytes and the signal mask that this process was started with.
enum RawArguments {
    /// The signal mask of the main thread, read before any other thread exists.
    static let originalMask = SignalMask.current

    /// The command to run, which is everything after the first `--`. It is kept as bytes because arguments need not be
    /// valid text.
    static var command: [[CChar]] {
        (0..<Int(CommandLine.argc)).compactMap { CommandLine.unsafeArgv[$0] }.drop { strcmp($0, "--") != 0 }.dropFirst()
            .map { Array(UnsafeBufferPointer(start: $0, count: strlen($0) + 1)) }
    }

    /// Returns the arguments to pass to ArgumentParser. The command to run is reduced to its name, because parsing time
    /// is quadratic in the number of arguments.
    static func argumentsToParse(_ arguments: [String]) -> [String] {
        guard ["run", "elect"].contains(arguments.first), let end = arguments.firstIndex(of: "--") else {
            return arguments
        }
        return Array(arguments.prefix(end + 2))
    }
}
