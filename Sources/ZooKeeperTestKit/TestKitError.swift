/// An error from a test server or ensemble, with a message that explains what went wrong and how to fix it.
public struct TestKitError: Error, Sendable, CustomStringConvertible {
    /// The kind of error. Compare codes with `==`, or use a `switch` with a `default` case.
    public struct Code: Sendable, Hashable, CustomStringConvertible {
        private enum Kind: String, Sendable {
            case javaMissing, jarsMissing, invalidConfiguration, directoryUnusable, noFreePort, addressInUse
            case spawnFailed, exitedEarly, notReady, notRunning, busy, noAnswer, leftBehind, noLeader
        }

        private let kind: Kind

        /// No usable Java runtime was found.
        public static let javaMissing = Code(kind: .javaMissing)
        /// The ZooKeeper server's jars were not found.
        public static let jarsMissing = Code(kind: .jarsMissing)
        /// A configuration value is invalid, or a four-letter command does not consist of four letters.
        public static let invalidConfiguration = Code(kind: .invalidConfiguration)
        /// The server's directory could not be created or written to.
        public static let directoryUnusable = Code(kind: .directoryUnusable)
        /// No free TCP port was found on 127.0.0.1.
        public static let noFreePort = Code(kind: .noFreePort)
        /// Another process has taken the server's port.
        public static let addressInUse = Code(kind: .addressInUse)
        /// A child process could not be spawned.
        public static let spawnFailed = Code(kind: .spawnFailed)
        /// The server exited before it was ready.
        public static let exitedEarly = Code(kind: .exitedEarly)
        /// The server process started, but was not serving requests within the start timeout.
        public static let notReady = Code(kind: .notReady)
        /// The operation requires a running server, but the server has been killed or has exited.
        public static let notRunning = Code(kind: .notRunning)
        /// Another restart of the same server is in progress.
        public static let busy = Code(kind: .busy)
        /// The server did not respond to a four-letter command in time, or refused the connection.
        public static let noAnswer = Code(kind: .noAnswer)
        /// The server's directory could not be removed.
        public static let leftBehind = Code(kind: .leftBehind)
        /// The ensemble did not have a leader with a quorum within the timeout.
        public static let noLeader = Code(kind: .noLeader)

        public var description: String { kind.rawValue }
    }

    /// The kind of error.
    public let code: Code
    /// A description of the failed operation, the cause and the suggested fix.
    public let message: String
    /// The last lines of the server's log, if there are any.
    public let logTail: String?

    package init(_ code: Code, _ message: String, logTail: String? = nil) {
        self.code = code
        self.message = message
        self.logTail = logTail
    }

    public var description: String {
        guard let logTail else { return message }
        guard !logTail.isEmpty else { return message + " (the server log is empty)" }
        return message + "\nLast lines of the server log:\n" + logTail
    }
}
