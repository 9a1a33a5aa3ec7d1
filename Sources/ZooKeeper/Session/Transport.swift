/// The connection between a session and an ensemble: it carries requests, and returns answers and events.
///
/// The C client is one transport (``Bridge``), an ensemble in memory is another. A transport reports answers, watches
/// and changes of the connection to the session one at a time, in the order in which the ensemble gave them:
/// ``Session/complete(_:_:)``, ``Session/fired(_:_:)``, ``Session/linkChanged(_:)``.
package protocol Transport: AnyObject, Sendable {
    /// Starts to connect. Events may arrive before this returns.
    ///
    /// - Parameter timeout: the session timeout to ask for.
    func open(timeout: Duration, for session: Session) throws(ZooKeeperError)

    /// Whether there is certainly neither a connection nor a handshake with a server; `false` when in doubt.
    var hasNoConnection: Bool { get }

    /// Hands a request over.
    ///
    /// - Returns: the reason why the request was not accepted, or `nil` if it was accepted and an answer will follow.
    func submit(_ request: Request, _ id: RequestID) -> Refusal?

    /// Stops keeping watches that are set, for which no request is under way. Their events are not reported any more.
    ///
    /// - Returns: whether the transport can do that. If not, it keeps them all.
    func dropWatches(_ watches: [SetWatch]) -> Bool

    /// Ends the session at the servers if there is a connection, and stops everything that runs for it. Called once;
    /// may block.
    func close()
}

extension Transport {
    package func dropWatches(_ watches: [SetWatch]) -> Bool { false }
}

/// A watch that was set, as a transport knows it.
package struct SetWatch: Sendable {
    var id: WatchID
    var path: NodePath
    var list: WatchTable.List
}

/// The reason why a request did not succeed.
package struct Refusal: Error, Hashable, Sendable {
    package var code: ZooKeeperError.Code
    /// Whether a server may have executed the request. False if the server refused it, or if it was never sent.
    package var mayBeExecuted: Bool
    /// The index of the operation that made a transaction fail.
    package var failedOperation: Int?
    /// Whether a transaction failed with `sessionExpired` at an operation that creates an ephemeral znode. Through a
    /// follower, that is also the response to a live local session.
    var mayBeLocalSession = false
    package var detail: String

    package init(
        code: ZooKeeperError.Code, mayBeExecuted: Bool, failedOperation: Int? = nil, detail: String = ""
    ) {
        self.code = code
        self.mayBeExecuted = mayBeExecuted
        self.failedOperation = failedOperation
        self.detail = detail
    }
}

/// The transport of a session. The bridge is called directly and not through an existential, since performance depends
/// on it.
enum Carrier: Sendable {
    case bridge(Bridge)
    case other(any Transport)

    func submit(_ request: Request, _ id: RequestID) -> Refusal? {
        switch self {
        case .bridge(let bridge): bridge.submit(request, id)
        case .other(let transport): transport.submit(request, id)
        }
    }

    func open(timeout: Duration, for session: Session) throws(ZooKeeperError) {
        switch self {
        case .bridge(let bridge): try bridge.open(timeout: timeout, for: session)
        case .other(let transport): try transport.open(timeout: timeout, for: session)
        }
    }

    func dropWatches(_ watches: [SetWatch]) -> Bool {
        switch self {
        case .bridge(let bridge): bridge.dropWatches(watches)
        case .other(let transport): transport.dropWatches(watches)
        }
    }

    func close() {
        switch self {
        case .bridge(let bridge): bridge.close()
        case .other(let transport): transport.close()
        }
    }

    var hasNoConnection: Bool {
        switch self {
        case .bridge(let bridge): bridge.hasNoConnection
        case .other(let transport): transport.hasNoConnection
        }
    }

    var bridge: Bridge? {
        if case .bridge(let bridge) = self { bridge } else { nil }
    }
}
