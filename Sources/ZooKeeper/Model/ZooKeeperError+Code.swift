extension ZooKeeperError {
    /// An error code. Future versions may add codes. ``server(_:)`` represents codes that have no named constant.
    public struct Code: Hashable, Sendable {
        private enum Kind: Hashable {
            case noNode, nodeExists, notEmpty, badVersion, noChildrenForEphemerals
            case notAuthorized, authenticationFailed, invalidACL, quotaExceeded
            case connectionLost, requestTimedOut, sessionExpired, sessionMoved, throttled, notReadOnly
            case connectTimedOut, notZooKeeper, hostNotFound, chrootMissing, tlsFailed
            case closed, cancelled, tooManyWatches, tooManyEphemeralNodes, tooManySessions, libraryMissing
            case invalidArgument, invalidConnectString, invalidPath, invalidTimeout, dataTooLarge
            case unimplemented, internalInconsistency, sequenceExhausted
            case rolledBack, tooManyWaitingCalls
            case server(Int32)
        }
        private let kind: Kind
        /// Whether this is ``authenticationFailed`` because the servers require a credential that the client has not
        /// presented. This flag only selects the error message and is ignored in comparisons.
        package private(set) var requiresAuthentication = false

        public static func == (left: Code, right: Code) -> Bool { left.kind == right.kind }
        public func hash(into hasher: inout Hasher) { hasher.combine(kind) }

        // Errors that the server returns for a request.
        /// The znode does not exist or, when creating a znode, its parent does not exist.
        public static let noNode = Code(kind: .noNode)
        /// The znode already exists.
        public static let nodeExists = Code(kind: .nodeExists)
        /// The znode has children, so it cannot be deleted.
        public static let notEmpty = Code(kind: .notEmpty)
        /// The version of the znode does not match the expected version in the request.
        public static let badVersion = Code(kind: .badVersion)
        /// The parent is ephemeral, and ephemeral znodes cannot have children.
        public static let noChildrenForEphemerals = Code(kind: .noChildrenForEphemerals)
        /// The ACL of the znode, or of its parent, does not allow this client to perform the operation.
        public static let notAuthorized = Code(kind: .notAuthorized)
        /// The servers rejected a credential or its scheme, they require a credential that the client has not
        /// presented, or SASL failed.
        public static let authenticationFailed = Code(kind: .authenticationFailed)
        /// Equal to ``authenticationFailed``; see ``requiresAuthentication``.
        static let authenticationRequired = Code(kind: .authenticationFailed, requiresAuthentication: true)
        /// The servers use local sessions and do not upgrade them, so this client cannot create the ephemeral znodes
        /// that every recipe needs. Equal to `server(-120)`.
        public static let ephemeralOnLocalSession = Code.server(-120)
        /// The ACL is empty, or contains an entry that the servers reject or that could never match any client.
        public static let invalidACL = Code(kind: .invalidACL)
        /// The write would exceed a quota that the servers enforce.
        public static let quotaExceeded = Code(kind: .quotaExceeded)
        /// The server was too busy and did not execute the request.
        public static let throttled = Code(kind: .throttled)
        /// A write reached a server that is in read-only mode.
        public static let notReadOnly = Code(kind: .notReadOnly)
        /// The operation is not available: the server does not support it or has it disabled, or the C client or this
        /// process cannot perform it.
        public static let unimplemented = Code(kind: .unimplemented)
        /// This operation of a transaction was not executed because another operation failed.
        public static let rolledBack = Code(kind: .rolledBack)

        // Connection and session errors.
        /// The connection was lost before the response arrived.
        public static let connectionLost = Code(kind: .connectionLost)
        /// No response arrived within the client's `requestTimeout`.
        public static let requestTimedOut = Code(kind: .requestTimedOut)
        /// The session has expired and its ephemeral znodes were deleted. The client automatically opens a new session.
        public static let sessionExpired = Code(kind: .sessionExpired)
        /// The session has moved to another server, so the server that received the request did not execute it.
        public static let sessionMoved = Code(kind: .sessionMoved)
        /// No ZooKeeper server responded within the client's `connectTimeout`.
        public static let connectTimedOut = Code(kind: .connectTimedOut)
        /// The peer at the given address responded, but it does not speak the ZooKeeper protocol.
        public static let notZooKeeper = Code(kind: .notZooKeeper)
        /// None of the servers' host names could be resolved.
        public static let hostNotFound = Code(kind: .hostNotFound)
        /// No server could be reached over TLS because of a certificate, a key or a port that does not use TLS; or the
        /// servers require TLS and the client is not configured for it.
        public static let tlsFailed = Code(kind: .tlsFailed)
        /// The chroot znode specified in the connect string does not exist.
        public static let chrootMissing = Code(kind: .chrootMissing)
        /// The client was closed.
        public static let closed = Code(kind: .closed)
        /// The calling task was cancelled.
        public static let cancelled = Code(kind: .cancelled)

        // Errors that the client detects before sending a request.
        /// The request has an invalid argument.
        public static let invalidArgument = Code(kind: .invalidArgument)
        /// The list of servers in the configuration cannot be parsed.
        public static let invalidConnectString = Code(kind: .invalidConnectString)
        /// The string is not a valid znode path.
        public static let invalidPath = Code(kind: .invalidPath)
        /// A duration or the clock drift in the configuration is out of range, or the servers raised the session
        /// timeout to more than an hour.
        public static let invalidTimeout = Code(kind: .invalidTimeout)
        /// The request exceeds the maximum size that the servers accept.
        public static let dataTooLarge = Code(kind: .dataTooLarge)
        /// The client has too many watches. Adding another would make the packet that restores the watches after a
        /// reconnect too large for the server.
        public static let tooManyWatches = Code(kind: .tooManyWatches)
        /// The session has no room for more ephemeral znodes; see
        /// ``ZooKeeperClient/Configuration/maximumEphemeralBytes``.
        public static let tooManyEphemeralNodes = Code(kind: .tooManyEphemeralNodes)
        /// The client rejected a lock call because of ``ZooKeeperClient/Configuration/maximumWaitingCalls``.
        public static let tooManyWaitingCalls = Code(kind: .tooManyWaitingCalls)
        /// The process has run out of file descriptors or threads and cannot open another session.
        public static let tooManySessions = Code(kind: .tooManySessions)
        /// ZooKeeper's C client, or a library that TLS or SASL needs, is not installed on this machine.
        ///
        /// The client also reports this code if the selected transport was not built; see <doc:Platforms>.
        public static let libraryMissing = Code(kind: .libraryMissing)
        /// The C client could not be initialized, or a server's response does not match the request.
        public static let internalInconsistency = Code(kind: .internalInconsistency)

        /// The parent znode has exhausted the sequence numbers for its children. A lock call fails with this code if
        /// the client cannot renew its path.
        public static let sequenceExhausted = Code(kind: .sequenceExhausted)

        /// Returns a code for a server or C client error that has no named constant.
        public static func server(_ code: Int32) -> Code { Code(kind: .server(code)) }

        /// Matches an error by its code, so that you can use a code as a `case` or `catch` pattern, as in
        /// `case ZooKeeperError.Code.noNode:`.
        ///
        /// Add a final `catch { throw error }` after a `catch` that matches a code; see ``ZooKeeperError``.
        public static func ~= (code: Code, error: any Error) -> Bool {
            (error as? ZooKeeperError)?.code == code
        }

        /// The numeric value of a code created by ``server(_:)``, or `nil` for any other code.
        var serverNumber: Int32? { if case .server(let number) = kind { number } else { nil } }

        var isRetriable: Bool {
            switch kind {
            case .connectionLost, .requestTimedOut, .sessionExpired, .sessionMoved, .throttled, .connectTimedOut,
                .hostNotFound, .notReadOnly, .tooManyWaitingCalls:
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
