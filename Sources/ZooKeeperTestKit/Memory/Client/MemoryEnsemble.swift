public import ZooKeeper

#if canImport(Glibc)
import Glibc
#else
import Darwin
#endif

/// An in-memory ZooKeeper ensemble, for unit tests that take microseconds and need neither Java nor ports.
///
/// ```swift
/// let ensemble = MemoryEnsemble()
/// let client = try await ensemble.connect()
/// try await client.lock("/lock").withLock { lease in print(lease.fencingToken) }
/// try await ensemble.expireSession(of: client)
/// ```
///
/// Its clients are real `ZooKeeperClient`s with all their features: znodes of every mode, transactions, watches,
/// access rights, sessions that expire. A test can cause the faults that a client has to expect from the network and
/// the servers: ``disconnect(_:)``, ``expireSession(of:)``, ``dropNextReply(of:)``.
///
/// ## Where it differs from a server
///
/// Clients see the same results from random steps on a `MemoryEnsemble` and on real servers (see `ConformanceTests`,
/// with the versions 3.8.0 and 3.9.5), except for the following:
///
/// - The names of children are sorted by their bytes, while a server returns them in no particular order. The ephemeral
///   znodes of a session that ends are deleted in the same order here. Do not rely on it.
/// - The answer to a credential arrives in the order of the requests; the C client may deliver it ahead of earlier
///   answers.
/// - Containers are refused in transactions with `unimplemented`, as are znodes with a time to live. With a real
///   server, the C client would misread the answer to a container in a transaction, which can abort the process.
/// - Watches on a znode that the client may not read report nothing, as with Debian's 3.8.0, 3.8.4 and 3.9.2; older
///   servers report such events.
/// - `ip` rights support IPv4 only, and every client has the address 127.0.0.1. There are no schemes from plugins, no
///   super-users and no quotas.
/// - Znodes with a time to live are always accepted. Servers need `extendedTypesEnabled=true`.
/// - The size of packets and the number of connections are not limited. Servers do not slow down or throttle.
/// - Creating the root of a client itself (`/` below `host:port/app`) in a sequential mode creates a sibling of that
///   root, as with a server. The path that is returned, which that client cannot use, is a different one.
/// - A client whose root was deleted together with what is above it does not create that again.
/// - Connections are lost only if a test asks for it, and the client then reconnects at once, except after
///   ``disconnect(_:)``.
///
/// All methods may be called from any task. The ensemble exists as long as there is a reference to it or to one of its
/// clients.
public final class MemoryEnsemble: Sendable {
    private let runtime: MemoryRuntime

    /// Creates an ensemble.
    ///
    /// - Parameters:
    ///   - tickTime: the servers' unit of time, at least 1 ms. Session timeouts are adjusted to between 2 and 20 ticks,
    ///     and sessions expire at the end of a tick.
    ///   - containerCheckInterval: how often empty containers and znodes past their time to live are removed. At least
    ///     1 ms.
    public convenience init(
        tickTime: Duration = .milliseconds(500), containerCheckInterval: Duration = .seconds(60)
    ) {
        self.init(tickTime: tickTime, containerCheckInterval: containerCheckInterval, existsNeedsRead: false)
    }

    /// Creates an ensemble that answers `exists` as chosen.
    ///
    /// - Parameters:
    ///   - tickTime: as for ``init(tickTime:containerCheckInterval:)``.
    ///   - containerCheckInterval: likewise.
    ///   - existsNeedsRead: whether `exists` throws `notAuthorized` for a znode that the client may not read, as
    ///     servers from 3.7.3, 3.8.4 and 3.9.2 on do. Older ones, such as Debian 12's, return the `Stat` to everybody.
    public init(
        tickTime: Duration = .milliseconds(500), containerCheckInterval: Duration = .seconds(60),
        existsNeedsRead: Bool
    ) {
        var configuration = EnsembleModel.Configuration()
        configuration.tick = max(1, tickTime.bounded.milliseconds)
        configuration.existsNeedsRead = existsNeedsRead
        configuration.cleaningInterval = max(1, containerCheckInterval.bounded.milliseconds)
        var now = timespec()
        clock_gettime(CLOCK_REALTIME, &now)
        configuration.startTime = Int64(now.tv_sec) * 1000 + Int64(now.tv_nsec) / 1_000_000
        // So that a client of another ensemble is not taken for one of this.
        configuration.earlierSessions = .random(in: 0..<1 << 40)
        runtime = MemoryRuntime(configuration)
    }

    /// The default configuration for clients of this ensemble, which names no real server.
    public static var configuration: ZooKeeperClient.Configuration { .init(servers: "memory:2181") }

    /// Connects a client to this ensemble. Close it as you would any other client.
    ///
    /// - Parameter configuration: as for `ZooKeeperClient.connect(_:)`. Its hosts are ignored, but its root is used;
    ///   ``createRoot(_:acl:)`` creates it.
    /// - Throws: what `ZooKeeperClient.connect(_:)` throws.
    public func connect(
        _ configuration: ZooKeeperClient.Configuration = MemoryEnsemble.configuration
    ) async throws(ZooKeeperError) -> ZooKeeperClient {
        let root = try Self.root(of: configuration)
        let (runtime, owner) = (runtime, runtime.reserveNumber())
        let client = try await ZooKeeperClient.connect(configuration) {
            MemoryTransport(runtime, root: root, owner: owner)
        }
        // An answer from memory may arrive before the client has adopted its new session.
        let isAdopted = Promise<Void>()
        client.whenSession { _ in isAdopted.resolve(()) }
        await isAdopted.value()
        return client
    }

    private static func root(of configuration: ZooKeeperClient.Configuration) throws(ZooKeeperError) -> NodePath {
        guard let slash = configuration.servers.firstIndex(of: "/") else { return .root }
        return try NodePath(String(configuration.servers[slash...]))
    }

    /// Creates the znode that `configuration` names as the root of the client, along with any missing parents, as
    /// `ZooKeeperClient.createRoot(_:acl:)` does on real servers. An existing znode is left as it is.
    ///
    /// - Parameters:
    ///   - configuration: the configuration whose root is created.
    ///   - acl: the access rights on the root, if it is created. Missing parents are open to everybody.
    /// - Throws: `ZooKeeperError`, as ``connect(_:)`` and `ZooKeeperClient.ensureExists(_:mode:acl:)` do.
    public func createRoot(
        _ configuration: ZooKeeperClient.Configuration, acl: [ACL] = [.open]
    ) async throws(ZooKeeperError) {
        let root = try Self.root(of: configuration)
        guard root != .root else { return }
        var outside = configuration
        outside.servers = Self.configuration.servers
        try await connect(outside).close(afterCreating: root, acl: acl)
    }

    /// Connects, runs `body` with the client, and closes the client in any case, as `ZooKeeperClient.with` does.
    ///
    /// - Throws: what ``connect(_:)`` throws, or what `body` throws.
    public func with<R>(
        _ configuration: ZooKeeperClient.Configuration = MemoryEnsemble.configuration,
        isolation: isolated (any Actor)? = #isolation,
        _ body: (ZooKeeperClient) async throws -> sending R
    ) async throws -> sending R {
        try await connect(configuration).closing(isolation: isolation, after: body)
    }

    // MARK: Faults

    /// Ends the current session of `client` at the servers, as if they had heard nothing from the client for the
    /// session timeout.
    ///
    /// When this method returns, the session's ephemeral znodes have been deleted, the client's leases are lost, and the
    /// bodies that run under them have been cancelled. After ``disconnect(_:)``, the client learns of the expiry only in
    /// ``reconnect(_:)``.
    ///
    /// - Throws: `ZooKeeperError` with the code `sessionExpired` if the client has no session of this ensemble at the
    ///   moment.
    public func expireSession(of client: ZooKeeperClient) async throws(ZooKeeperError) {
        try await change("expire", client) { $0.expire($1) }
    }

    /// Breaks the connection of `client` and keeps the client from connecting until ``reconnect(_:)``.
    ///
    /// The session continues and expires after its session timeout. The client learns of that when it reconnects.
    ///
    /// - Throws: what ``expireSession(of:)`` throws.
    public func disconnect(_ client: ZooKeeperClient) async throws(ZooKeeperError) {
        try await change("disconnect", client) { $0.cutOff($1) }
    }

    /// Allows `client` to connect again after ``disconnect(_:)``.
    ///
    /// - Throws: what ``expireSession(of:)`` throws.
    public func reconnect(_ client: ZooKeeperClient) async throws(ZooKeeperError) {
        try await change("reconnect", client) { $0.letConnect($1) }
    }

    /// Drops the answer to the next write of `client`, unless that is a transaction of checks alone. The server
    /// executes or refuses the write, but the connection breaks before the answer arrives. The client then reconnects
    /// by itself.
    ///
    /// - Throws: what ``expireSession(of:)`` throws.
    public func dropNextReply(of client: ZooKeeperClient) async throws(ZooKeeperError) {
        try await change("drop", client) { $0.loseNextWrite(of: $1) }
    }

    /// Sets the servers' clock forward, or back if `change` is less than zero.
    package func moveClock(by change: Duration) async {
        await runtime.value { $0.moveClock(by: change.milliseconds) }
    }

    private func change(
        _ operation: String, _ client: ZooKeeperClient,
        _ body: @escaping @Sendable (inout MemoryState, Int64) -> Bool
    ) async throws(ZooKeeperError) {
        let session = client.sessionID ?? 0
        guard await runtime.value({ body(&$0, session) }) else {
            throw ZooKeeperError(
                .sessionExpired, operation: operation,
                detail: "this client has no session with this ensemble; wait until its state is connected")
        }
        await client.bodyCancellations.waitUntilDelivered()
    }
}
