extension ZooKeeperError {
    /// The kind of an error. New kinds may be added. ``server(_:)`` stands for codes that have no name here.
    public struct Code: Hashable, Sendable {
        private enum Kind: Hashable {
            case noNode, nodeExists, notEmpty, badVersion, noChildrenForEphemerals
            case notAuthorized, authenticationFailed, invalidACL, quotaExceeded
            case connectionLost, requestTimedOut, sessionExpired, sessionMoved, throttled, notReadOnly
            case connectTimedOut, notZooKeeper, hostNotFound, chrootMissing
            case closed, cancelled, tooManyWatches, tooManySessions, libraryMissing
            case invalidArgument, invalidConnectString, invalidPath, invalidTimeout, dataTooLarge
            case unimplemented, internalInconsistency, sequenceExhausted
            case rolledBack
            case server(Int32)
        }
        private let kind: Kind
        /// Whether this is ``authenticationFailed`` because the servers require a credential that the client has not
        /// presented. It selects the message and takes no part in comparisons.
        package private(set) var requiresAuthentication = false

        public static func == (left: Code, right: Code) -> Bool { left.kind == right.kind }
        public func hash(into hasher: inout Hasher) { hasher.combine(kind) }

        // Answers of the server about the request.
        /// The znode does not exist or, when creating a znode, its parent does not exist.
        public static let noNode = Code(kind: .noNode)
        /// The znode exists already.
        public static let nodeExists = Code(kind: .nodeExists)
        /// The znode has children, and so cannot be deleted.
        public static let notEmpty = Code(kind: .notEmpty)
        /// The znode does not have the version that the request requires.
        public static let badVersion = Code(kind: .badVersion)
        /// The parent is ephemeral, and ephemeral znodes cannot have children.
        public static let noChildrenForEphemerals = Code(kind: .noChildrenForEphemerals)
        /// The ACL of the znode, or of its parent, does not allow this client to perform the operation.
        public static let notAuthorized = Code(kind: .notAuthorized)
        /// The servers rejected a credential or its scheme, or they require a credential that the client has not
        /// presented.
        public static let authenticationFailed = Code(kind: .authenticationFailed)
        /// Equal to ``authenticationFailed``; see ``requiresAuthentication``.
        static let authenticationRequired = Code(kind: .authenticationFailed, requiresAuthentication: true)
        /// The servers use local sessions and do not upgrade them, so this client cannot create the ephemeral znodes
        /// that every recipe needs. Equal to `server(-120)`.
        public static let ephemeralOnLocalSession = Code.server(-120)
        /// The list of access rights is empty, or has an entry that the servers do not accept or that could never match
        /// anybody.
        public static let invalidACL = Code(kind: .invalidACL)
        /// A quota that the servers enforce does not allow the write.
        public static let quotaExceeded = Code(kind: .quotaExceeded)
        /// The server was too busy and did not execute the request.
        public static let throttled = Code(kind: .throttled)
        /// A write reached a server that is in read-only mode.
        public static let notReadOnly = Code(kind: .notReadOnly)
        /// The operation is not available: the server does not support it or has it disabled, or the C client cannot
        /// perform it.
        public static let unimplemented = Code(kind: .unimplemented)
        /// This operation of a transaction was not executed because another operation failed.
        public static let rolledBack = Code(kind: .rolledBack)

        // The connection and the session.
        /// The connection broke before an answer arrived.
        public static let connectionLost = Code(kind: .connectionLost)
        /// No answer arrived within the client's `requestTimeout`.
        public static let requestTimedOut = Code(kind: .requestTimedOut)
        /// The session has ended, and its ephemeral znodes with it. The client opens a new session by itself.
        public static let sessionExpired = Code(kind: .sessionExpired)
        /// The session has moved to another server, and this one did not execute the request.
        public static let sessionMoved = Code(kind: .sessionMoved)
        /// No server answered as ZooKeeper within the client's `connectTimeout`.
        public static let connectTimedOut = Code(kind: .connectTimedOut)
        /// Something answered at the address, but it does not speak ZooKeeper's protocol.
        public static let notZooKeeper = Code(kind: .notZooKeeper)
        /// None of the host names of the servers could be resolved.
        public static let hostNotFound = Code(kind: .hostNotFound)
        /// The znode that the connect string names as the root of this client does not exist.
        public static let chrootMissing = Code(kind: .chrootMissing)
        /// The client was closed.
        public static let closed = Code(kind: .closed)
        /// The calling task was cancelled.
        public static let cancelled = Code(kind: .cancelled)

        // Refused before anything was sent.
        /// An argument of the request is not allowed.
        public static let invalidArgument = Code(kind: .invalidArgument)
        /// The list of servers in the configuration cannot be parsed.
        public static let invalidConnectString = Code(kind: .invalidConnectString)
        /// The text is not a valid path.
        public static let invalidPath = Code(kind: .invalidPath)
        /// A time or the clock drift in the configuration is out of range, or the servers raised the session timeout to
        /// more than an hour.
        public static let invalidTimeout = Code(kind: .invalidTimeout)
        /// The request is larger than what servers accept.
        public static let dataTooLarge = Code(kind: .dataTooLarge)
        /// The client has too many watches. One more, and the packet that restores them after a reconnect would be too
        /// large for the server.
        public static let tooManyWatches = Code(kind: .tooManyWatches)
        /// The process has no file descriptor or thread left for another session.
        public static let tooManySessions = Code(kind: .tooManySessions)
        /// ZooKeeper's C client, which this package needs at run time, is not installed on this machine.
        public static let libraryMissing = Code(kind: .libraryMissing)
        /// The C client could not be set up, or the answer of a server does not fit the request.
        public static let internalInconsistency = Code(kind: .internalInconsistency)

        /// The parent has had so many children that its sequence numbers are used up. Depending on their version,
        /// servers then repeat the last number forever or continue with negative ones.
        public static let sequenceExhausted = Code(kind: .sequenceExhausted)

        /// A code of the server or of the C client that has no name here.
        public static func server(_ code: Int32) -> Code { Code(kind: .server(code)) }

        /// Matches an error by its code, so that a `case` or a `catch` can name the code:
        /// `case ZooKeeperError.Code.noNode:`.
        ///
        /// Add a final `catch { throw error }` after a `catch` that names a code; see ``ZooKeeperError``.
        public static func ~= (code: Code, error: any Error) -> Bool {
            (error as? ZooKeeperError)?.code == code
        }

        /// The number of a code that was created by ``server(_:)``.
        var serverNumber: Int32? { if case .server(let number) = kind { number } else { nil } }

        var isRetriable: Bool {
            switch kind {
            case .connectionLost, .requestTimedOut, .sessionExpired, .sessionMoved, .throttled, .connectTimedOut,
                .hostNotFound, .notReadOnly:
                true
            default: false
            }
        }
    }
}

extension ZooKeeperError.Code: CustomStringConvertible {
    public var description: String {
        switch kind {
        case Self.ephemeralOnLocalSession.kind: "ephemeralOnLocalSession"
        case .server(let code): "server code \(code)"
        default: "\(kind)"
        }
    }
}
