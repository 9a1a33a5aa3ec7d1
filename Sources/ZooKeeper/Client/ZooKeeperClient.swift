package import Locking
import Logging

/// A client of a ZooKeeper ensemble.
///
/// ```swift
/// try await ZooKeeperClient.with(.init(servers: "zk1:2181,zk2:2181,zk3:2181")) { client in
///     let (path, stat) = try await client.create(NodePath("/jobs"), data: [UInt8]("hello".utf8))
/// }
/// ```
///
/// When it loses its connection, the client reconnects by itself, to any of the servers. It repeats reads that were
/// lost with the connection, within their `requestTimeout`. It does not repeat writes, since the server may have
/// executed them; see ``ZooKeeperError/outcomeIsUnknown``.
///
/// When the session expires, its watches and the writes that were already sent fail with `sessionExpired`, and the
/// client opens a new session by itself. ``states`` reports both.
///
/// Any request may throw `requestTimedOut`, `throttled`, `closed` or `cancelled`. A write may also throw
/// `connectionLost`, or the error that ended its session, such as `sessionExpired`.
public final class ZooKeeperClient: Sendable {
    /// The settings that the client was created with.
    public let configuration: Configuration
    let keeper: SessionKeeper
    package let serverClock = ServerClock()
    /// What a module that builds on this one keeps with each client.
    package let attachment = Locked<(any Sendable)?>(nil)
    package let bodyCancellations = BodyCancellations()

    private init(
        _ configuration: Configuration, makeTransport: (@Sendable () -> any Transport)?
    ) throws(ZooKeeperError) {
        self.configuration = configuration
        keeper = SessionKeeper(configuration, try configuration.checked(), makeTransport: makeTransport)
    }

    deinit {
        keeper.close()
    }

    /// Connects to the ensemble and returns when a server has answered a first request.
    ///
    /// - Throws: ``ZooKeeperError`` with the code `invalidConnectString` or `invalidTimeout` before anything is tried;
    ///   `hostNotFound`, `connectTimedOut`, `notZooKeeper`, `chrootMissing` or `authenticationFailed` if connecting
    ///   fails; `cancelled` if the calling task is cancelled. After an error, nothing is left of the client.
    public static func connect(_ configuration: Configuration) async throws(ZooKeeperError) -> ZooKeeperClient {
        try await connect(configuration, makeTransport: nil)
    }

    /// Creates a client that connects in the background.
    ///
    /// Requests wait for the first connection, each for at most the `requestTimeout` of the configuration. If there is
    /// none, the client goes on trying, and writes to its log why. Use ``connect(_:)`` to learn of it by an error.
    ///
    /// ```swift
    /// let client = try ZooKeeperClient(.init(servers: "zk1:2181,zk2:2181,zk3:2181"))
    /// async let running: Void = client.run()
    /// ```
    ///
    /// - Throws: ``ZooKeeperError`` with the code `invalidConnectString`, `invalidTimeout` or `invalidArgument` if a
    ///   setting is wrong.
    public convenience init(_ configuration: Configuration) throws(ZooKeeperError) {
        try self.init(configuration, makeTransport: nil)
    }

    /// Connects over a transport that `makeTransport` creates for each session. The addresses in the configuration are
    /// then ignored. If `makeTransport` is `nil`, connects over the C client.
    package static func connect(
        _ configuration: Configuration, makeTransport: (@Sendable () -> any Transport)?
    ) async throws(ZooKeeperError) -> ZooKeeperClient {
        guard TimerThread.startIfPossible() else { throw .threadShortage }
        let client = try ZooKeeperClient(configuration, makeTransport: makeTransport)
        do {
            try await client.keeper.firstConnection()
            return client
        } catch {
            await client.close()
            throw error
        }
    }

    /// Connects, runs `body` with the client, and closes the client in any case.
    ///
    /// If a task that outlives `body` still holds a lock, the client stops that holder before it closes, as described
    /// for ``run()``.
    ///
    /// - Throws: Any error thrown by ``connect(_:)`` or by `body`.
    public static func with<R>(
        _ configuration: Configuration,
        isolation: isolated (any Actor)? = #isolation,
        _ body: (ZooKeeperClient) async throws -> sending R
    ) async throws -> sending R {
        try await connect(configuration).closing(isolation: isolation, after: body)
    }

    /// Runs `body`, and then stops the remaining holders and closes the client, even if `body` throws.
    package func closing<R>(
        isolation: isolated (any Actor)?, after body: (ZooKeeperClient) async throws -> sending R
    ) async throws -> sending R {
        do {
            let result = try await body(self)
            await stopHoldersAndClose()
            return result
        } catch {
            await stopHoldersAndClose()
            throw error
        }
    }

    /// Ends the session and closes the client. The servers delete the session's ephemeral znodes, and every pending
    /// request and watch fails with ``ZooKeeperError/Code/closed``.
    ///
    /// If the client has lost its connection, this waits up to a second for the next one. If there is none, or if the
    /// server takes more than a second to answer, the servers may not learn that the session is over. Its ephemeral
    /// znodes then stay for the rest of the session timeout.
    ///
    /// Returns within seven seconds, when all threads of the client have ended, except for one that still looks up host
    /// names. You may call this any number of times, and from several tasks at once. Cancelling the calling task does
    /// not cut it short.
    ///
    /// This method does not wait for holders, so another client may acquire a lock while its previous holder is still
    /// stopping. Use ``shutDown()`` to let holders finish first.
    public func close() async {
        keeper.close()
        await keeper.finished.value()
    }

    /// Replaces the list of servers that the client connects to, without ending the session. Use this when the ensemble
    /// has grown, shrunk or moved.
    ///
    /// The client disconnects from a server that is not in the new list. It may also move to another server for
    /// balance. If calls overlap, the list of the one that began last applies, unless that call throws.
    ///
    /// - Parameter servers: the members of the ensemble, as in ``Configuration/servers``, with the same root or none.
    /// - Throws: ``ZooKeeperError`` with the code `invalidConnectString`, or `hostNotFound` if no name resolves within
    ///   the `connectTimeout`; `cancelled` or `closed` if that ends the lookup. Nothing has changed then.
    public func updateServers(_ servers: String) async throws(ZooKeeperError) {
        var parsed = try ConnectString(servers)
        let chroot = keeper.servers.chroot
        guard parsed.chroot == .root || parsed.chroot == chroot else {
            throw ZooKeeperError(
                .invalidConnectString, operation: "update servers",
                detail: "the root of a client cannot be changed: it is '\(chroot)', not '\(parsed.chroot)'")
        }
        parsed.chroot = chroot
        try await keeper.update(parsed)
    }

    /// A sequence of the client's states, beginning with the current one.
    ///
    /// Each call returns an independent sequence, which ends after ``SessionState/closed``. A reader that falls more
    /// than 256 states behind misses the oldest.
    public var states: some AsyncSequence<SessionState, Never> & Sendable {
        keeper.broadcast.states()
    }

    /// The current state of the client.
    public var state: SessionState { keeper.broadcast.state }

    /// The session timeout that the servers agreed to; before the first connection, that of the ``configuration``.
    public var sessionTimeout: Duration { keeper.currentSession?.timeout ?? configuration.sessionTimeout }

    /// The server that this client is connected to, as a numeric address and a port, or `nil` while there is no
    /// connection.
    public var connectedServer: String? { keeper.currentSession?.server }

    /// The ID of the current session, as in the servers' logs and in `Stat.ephemeralOwner`, or `nil` between sessions.
    public var sessionID: Int64? {
        guard let session = keeper.currentSession, case let id = session.id, id != 0 else { return nil }
        return id
    }
}
