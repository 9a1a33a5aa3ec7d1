extension ZooKeeperError {
    /// An error code. Future versions may add codes. ``server(_:)`` represents codes that have no named constant.
    ///
    /// These codes correspond to the servers' numeric codes: `unimplemented` (-6), `notAuthorized` (-102),
    /// `authenticationFailed` (-115 for a rejected credential, and -124 if authentication is required), `sessionMoved`
    /// (-118), `notReadOnly` (-119), `quotaExceeded` (-125) and `throttled` (-127). `server(-5)` means that the server
    /// failed while it processed the request.
    ///
    /// The client's znode operations throw the temporary codes `throttled`, `notReadOnly` and `sessionMoved`, whereas a
    /// lock call retries.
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
        ///
        /// The error's message shows the missing permission, except for a transaction.
        public static let notAuthorized = Code(kind: .notAuthorized)
        /// The servers rejected a credential or its scheme, they require a credential that the client has not
        /// presented, or SASL failed.
        ///
        /// If the servers require authentication, configure SASL, or a credential for one of the schemes in their
        /// `enforce.auth.schemes`.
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
        ///
        /// That server has lost its quorum, and accepts only reads.
        public static let notReadOnly = Code(kind: .notReadOnly)
        /// The operation is not available: the server does not support it or has it disabled, or the C client or this
        /// process cannot perform it.
        ///
        /// If a lock call reports that `the servers do not support this operation`, they are too old for container
        /// znodes. `withWatchdog` throws this code if its watchdog cannot start.
        public static let unimplemented = Code(kind: .unimplemented)
        /// This operation of a transaction was not executed because another operation failed.
        public static let rolledBack = Code(kind: .rolledBack)

        // Connection and session errors.
        /// The connection was lost before the response arrived.
        public static let connectionLost = Code(kind: .connectionLost)
        /// No response arrived within the client's `requestTimeout`.
        ///
        /// If a lock call reports `no response in time`, check the connection, the ensemble's quorum, and whether the
        /// client itself is sending large requests. If it reports that `this client has a backlog of lock calls or
        /// requests`, the client is overloaded.
        public static let requestTimedOut = Code(kind: .requestTimedOut)
        /// The session has expired and its ephemeral znodes were deleted. The client automatically opens a new session.
        public static let sessionExpired = Code(kind: .sessionExpired)
        /// The session has moved to another server, so the server that received the request did not execute it.
        public static let sessionMoved = Code(kind: .sessionMoved)
        /// No ZooKeeper server responded within the client's `connectTimeout`.
        ///
        /// One cause is the servers' `maxClientCnxns`, which applies to each IP address. Clients that run in containers
        /// often share an address.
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
        ///
        /// A waiter gets this error once its client waits for about 6,000 different locks, or fewer if the client also
        /// holds thousands. A call for a lock for which this client is already waiting stays in the client instead. A
        /// job or an election keeps its position, and polls its queue.
        ///
        /// The metric `zookeeper.session.watch_usage` approaches this limit if the client holds about
        /// 10,000 locks, or if the application watches many znodes. Above 0.875, waiters may soon fail with this code.
        public static let tooManyWatches = Code(kind: .tooManyWatches)
        /// The session has no room for more ephemeral znodes; see
        /// ``ZooKeeperClient/Configuration/maximumEphemeralBytes``.
        public static let tooManyEphemeralNodes = Code(kind: .tooManyEphemeralNodes)
        /// The client rejected a lock call because of ``ZooKeeperClient/Configuration/maximumWaitingCalls``.
        public static let tooManyWaitingCalls = Code(kind: .tooManyWaitingCalls)
        /// The process has run out of file descriptors or threads and cannot open another session.
        ///
        /// The limits on threads are `ulimit -u`, which counts the threads of all of the user's processes, `TasksMax`
        /// and `pids.max`. A low limit on address space (`ulimit -v` or `LimitAS`) has the same effect, because a
        /// thread cannot get its stack. With the usual stack limit (`ulimit -s`) of 8 MB, which the figures in
        /// <doc:Platforms#Threads-and-address-space> assume, a small application reserves about 1 GB. Add your
        /// application's own needs to those figures.
        ///
        /// With about 12 threads or fewer, connecting can hang without a message instead, because Dispatch cannot start
        /// any thread to run Swift's tasks.
        ///
        /// When a client cancels many bodies together, after a loss or at `close()`, it adds threads for as long as
        /// their cancellation handlers fall behind. Hundreds of slow handlers that share a mutex get nearly one thread
        /// each, although that does not speed them up, and can use up the process's limit. Keep handlers short.
        public static let tooManySessions = Code(kind: .tooManySessions)
        /// ZooKeeper's C client, or a library that TLS or SASL needs, is not installed on this machine.
        ///
        /// The client also reports this code if the selected transport was not built; see <doc:Platforms>.
        ///
        /// If the library is installed, check the variables `ZOOKEEPER_C_CLIENT` and `ZOOKEEPER_TRANSPORT`.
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
