public import ZooKeeper

/// Spreads a fixed number of long-lived shards evenly over the instances of a service.
///
/// ```swift
/// try await client.shards("/shards", count: 256).run { shard, lease in
///     try await consume(shard, token: lease.fencingToken)
/// }
/// ```
///
/// Shard *n* is the ``LeaderElection`` at `<path>/<n>`, so it has at most one owner, and a fencing token. Once the
/// instances are stable, their shares differ by at most one. An instance that joins asks the others for its share, and one
/// that leaves or dies gives up only its own shards.
///
/// If an owner has not stopped within ``Options/revocationGracePeriod`` plus 1.5 session timeouts, the instances balance the
/// remaining shards without that one. If an instance does not take its part of the free shards within about half a second,
/// the others take them.
///
/// The instances are the holders of the shared lock `<path>/%members`, and keep their plan in `<path>/%assignment`. Every
/// instance reads that plan after each change, so a group is meant for at most a few hundred instances.
public struct ShardGroup: Sendable {
    /// The options of one instance, which apply to each of its shards.
    public struct Options: Sendable {
        /// A human-readable description of the instance, which `zklock ls` shows. The limit is 4096 bytes.
        public var label: String?
        /// Data that observers of a shard's election see while this instance owns it, such as its address. The limit is
        /// 65536 bytes, and a copy is stored for each shard.
        public var data: [UInt8]
        /// The ACL for the group's znodes, and for its path if that has to be created.
        public var acl: [ACL]
        /// The maximum time for which a shard's work may run without calling ``Lease/reportProgress()``, or `nil` for no
        /// limit. See ``LeaderElection/Options/maximumTerm``.
        public var maximumTerm: Duration?
        /// How long a shard's work may continue after it is asked to stop, before it is cancelled.
        ///
        /// The work sees the request in ``Lease/revocation``, and a service is shut down gracefully. If this is `nil`, the
        /// work of `run` is cancelled immediately, and a service after 5 seconds.
        public var revocationGracePeriod: Duration?

        /// Creates options, with the default for each omitted argument.
        public init(
            label: String? = nil,
            data: [UInt8] = [],
            acl: [ACL] = [.open],
            maximumTerm: Duration? = nil,
            revocationGracePeriod: Duration? = nil
        ) {
            self.label = label
            self.data = data
            self.acl = acl
            self.maximumTerm = maximumTerm
            self.revocationGracePeriod = revocationGracePeriod
        }
    }

    /// The maximum number of shards. One instance must be able to hold all of them in its session, so a path of more than 170
    /// bytes allows fewer.
    public static let maximumCount: Int = 4096

    /// The path under which each shard has its election.
    public let path: NodePath
    /// The number of shards, which are numbered from 0.
    public let count: Int
    /// The client whose session owns this instance's shards.
    public let client: ZooKeeperClient
    /// The options of this instance.
    public let options: Options

    /// The shared lock that every instance holds.
    let members: LockQueue
    var runsServices: Bool = false
    /// How long a member may take to react to free shards.
    var patience: Duration = .milliseconds(500)
    /// How long a member waits for a shard before that counts as blocked. The session of a dead owner ends earlier.
    var overdueTime: Duration
    /// How long an instance that has stopped spends on deleting an unused assignment.
    package var cleanupLimit: Duration = .seconds(1)

    /// What each of a shard's two ephemeral znodes adds to the group's path, in the session's limit.
    private static let contenderNameLength: Int = 66
    private static let serviceGracePeriod: Duration = .seconds(5)

    /// Creates a group of `count` shards at `path`.
    ///
    /// - Throws: `ZooKeeperError` with the code `invalidPath`, `invalidArgument`, `dataTooLarge` or `invalidACL`.
    public init(_ path: NodePath, client: ZooKeeperClient, count: Int, options: Options = Options())
        throws(ZooKeeperError)
    {
        self.path = path
        self.count = count
        self.client = client
        self.options = options
        let gracePeriod = options.revocationGracePeriod?.bounded ?? Self.serviceGracePeriod
        overdueTime = (gracePeriod + client.sessionTimeout * 1.5).bounded
        let configuration = QueueConfiguration(
            label: options.label, acl: options.acl, isWithinRecipe: true, isLongRunning: true, recipe: .shardMember)
        members = try LockQueue(
            path.appending("%members"), client: client, configuration: configuration,
            policy: QueuePolicy(claim: .read, naming: configuration.naming), operation: "shards")
        guard path != .root else { throw error("the root cannot have shards; use a path below it") }
        guard (1...Self.maximumCount).contains(count) else {
            throw error("count must be between 1 and \(Self.maximumCount), but is \(count)")
        }
        let bytes = count * 2 * (path.string.utf8.count + Self.contenderNameLength)
        guard bytes <= client.configuration.maximumEphemeralBytes / 16 * 15 else {
            throw error(
                "one instance must be able to hold all shards, but their znodes take \(bytes) bytes, and maximumEphemeralBytes is "
                    + "\(client.configuration.maximumEphemeralBytes); use a shorter path or fewer shards")
        }
        // This validates the options.
        _ = try election(of: count - 1)
    }

    /// Takes part in the group until the calling task is cancelled, and runs `work` concurrently for each shard that this
    /// instance owns. The call typically lasts for the lifetime of a service.
    ///
    /// - If a shard must move, its work is cancelled after ``Options/revocationGracePeriod``. The next owner starts once
    ///   it has ended.
    /// - If a shard's lease is lost, its work is cancelled immediately.
    /// - If `work` returns or throws, it starts again with a new lease, after the pause of
    ///   ``LeaderElection/run(isolation:file:line:_:)``. An error is logged.
    /// - If the calling task is cancelled, or the client or the task's service shuts down, all work is cancelled. This
    ///   method returns after it has ended.
    ///
    /// - Throws: ``LockError/session(_:)`` with `invalidArgument` if running instances use another ``count``, or with
    ///   another code if a permission is missing or the client is closed. All work has ended by then.
    public func run(
        file: String = #fileID, line: Int = #line,
        _ work: @escaping @Sendable (_ shard: Int, Lease) async throws -> Void
    ) async throws {
        try await runMember(file: file, line: line, work)
    }

    /// The caller's actor may be busy, and the other instances skip a member that does not react.
    @concurrent private func runMember(file: String, line: Int, _ work: @escaping ShardMember.Work) async throws {
        var member = ShardMember(of: self, file: file, line: line, work)
        try await member.run()
    }

    func election(of shard: Int) throws(ZooKeeperError) -> LeaderElection {
        let gracePeriod = options.revocationGracePeriod ?? (runsServices ? Self.serviceGracePeriod : .zero)
        let electionOptions = LeaderElection.Options(
            label: options.label, data: options.data, acl: options.acl, maximumTerm: options.maximumTerm,
            revocationGracePeriod: gracePeriod)
        return try LeaderElection(
            path.appending(String(shard)), client: client, options: electionOptions, leadsService: runsServices,
            recipe: .shard)
    }

    func error(_ detail: String) -> ZooKeeperError {
        ZooKeeperError(.invalidArgument, operation: "shards", path: path, detail: detail)
    }
}

extension ZooKeeperClient {
    /// Returns the group of `count` shards at `path`.
    ///
    /// - Throws: `ZooKeeperError` with the code `invalidPath`, `invalidArgument`, `dataTooLarge` or `invalidACL`.
    public func shards(_ path: String, count: Int, options: ShardGroup.Options = .init()) throws(ZooKeeperError)
        -> ShardGroup
    {
        try ShardGroup(NodePath(path), client: self, count: count, options: options)
    }
}
