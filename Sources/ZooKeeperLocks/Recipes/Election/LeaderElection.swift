import Logging
public import ZooKeeper

/// Elects one leader among any number of candidates in any number of processes. The candidate that came first leads
/// until it resigns or is gone; then the next one leads.
///
/// ```swift
/// var options = LeaderElection.Options()
/// options.data = Array("10.0.0.7:8080".utf8)
/// let election = try client.election("/jobs/leader", options: options)
/// try await election.run { lease in
///     try await runTheScheduler(token: lease.fencingToken)
/// }
/// ```
///
/// An election is a ``DistributedLock`` that is held for a long time: it has the same queue, lease and token, and gives
/// the same guarantees. A leader that cannot be sure any more that it leads is cancelled before the servers let the
/// next one lead. Nobody can stop a leader that is paused, so have whatever it writes to refuse an old
/// ``Lease/fencingToken``.
///
/// If a leader crashes, the next one leads when the crashed leader's session has expired: after the session timeout,
/// plus up to one tick of the servers.
public struct LeaderElection: Sendable {
    /// What a candidate tells the others, and how it leads.
    public struct Options: Sendable {
        /// A description of the program for people, at most 4096 bytes; see ``Owner/label``.
        public var label: String?
        /// Data for others, which they see when this candidate leads: an address, for example. At most 65536 bytes.
        public var data: [UInt8] = []
        /// The rights on the candidate's znode, and on the election's path if that is created.
        public var acl: [ACL] = [.open]
        /// Whether to lead only with a confirmed lease, as with ``DistributedLock/Options/waitsForConfirmedLease``. On
        /// by default: the twelfth of a session timeout that this takes matters little to a leader that leads for a
        /// long time.
        public var waitsForConfirmedLease = true
        /// The longest time that one candidate may lead without a break; see ``DistributedLock/Options/maximumHold``.
        public var maximumTerm: Duration?

        /// Creates the default options.
        public init() {}
    }

    /// The options of this candidate.
    public let options: Options
    private let lock: DistributedLock

    /// The path of the election, below which each candidate has a znode.
    public var path: NodePath { lock.path }
    /// The client by which this candidate stands.
    public var client: ZooKeeperClient { lock.client }

    /// Creates an election at `path`.
    ///
    /// - Throws: `ZooKeeperError` with the code `invalidPath`, `invalidArgument`, `dataTooLarge` or `invalidACL`.
    public init(_ path: NodePath, client: ZooKeeperClient, options: Options = Options()) throws(ZooKeeperError) {
        try self.init(path, client: client, options: options, leadsService: false)
    }

    /// - Parameter leadsService: Whether the body is a service, which hears by itself of the shutdown of its group.
    init(
        _ path: NodePath, client: ZooKeeperClient, options: Options, leadsService: Bool
    ) throws(ZooKeeperError) {
        self.options = options
        var configuration = QueueConfiguration()
        configuration.label = options.label
        configuration.payload = options.data.isEmpty ? nil : options.data
        configuration.acl = options.acl
        configuration.waitsForConfirmedLease = options.waitsForConfirmedLease
        configuration.maximumHold = options.maximumTerm
        configuration.bodyEndsAtShutdown = true
        configuration.bodyIsService = leadsService
        lock = try DistributedLock(path, client: client, configuration: configuration)
    }

    // MARK: Leading

    /// Waits until this candidate leads, and runs `body` while it does. To resign, return from `body`. To let the
    /// next candidate lead even sooner, call ``Lease/resign()`` right before that: it does not end `body`. A shutdown
    /// of the client cancels `body`.
    ///
    /// - Parameters:
    ///   - timeout: The longest time to wait for the leadership; `nil` for no limit.
    ///   - isolation: The actor that `body` runs on: that of the caller.
    ///   - file: The file of the call, named in the log if the lease is dropped without a release.
    ///   - line: The line of the call, for the same.
    ///   - body: What to do while this candidate leads. Receives the lease.
    /// - Throws: What ``DistributedLock/withLock(timeout:isolation:file:line:_:)`` throws, such as
    ///   ``LockError/lost(_:_:token:)`` if the leadership was lost.
    public func withLeadership<R>(
        timeout: Duration? = nil,
        isolation: isolated (any Actor)? = #isolation,
        file: String = #fileID,
        line: Int = #line,
        _ body: (Lease) async throws -> sending R
    ) async throws -> sending R {
        try await campaign(timeout: timeout, file: file, line: line).run(body, isolation: isolation)
    }

    /// Waits until this candidate leads. It leads until ``Lease/resign()``, or until the lease is lost; see
    /// ``Lease/events``.
    ///
    /// - Throws: What ``DistributedLock/acquire(timeout:onPosition:file:line:)`` throws.
    public func campaign(
        timeout: Duration? = nil, file: String = #fileID, line: Int = #line
    ) async throws(LockError) -> Lease {
        let lease = try await lock.acquire(timeout: timeout, file: file, line: line)
        logTerm(of: lease)
        return lease
    }

    /// Stands for election again and again, and runs `lead` whenever this candidate leads, until the calling task is
    /// cancelled. This takes the whole life of a service, so give it a task of its own.
    ///
    /// If the leadership is lost, `lead` is cancelled. When it has ended, the candidate stands again, with a new token.
    /// If `lead` returns by itself, the candidate resigns, and stands again behind all others. If the calling task is
    /// cancelled, or the client or the task's service shuts down, `lead` is cancelled, too, and this method returns
    /// when `lead` has ended and the candidate has resigned.
    ///
    /// After a term of less than a second, the candidate pauses before it stands again. The pause starts at 50 ms and
    /// doubles with each consecutive short term, up to 5 s. The third short term in a row logs a warning.
    ///
    /// - Throws: What `lead` throws, except what it throws because it was cancelled, and except a
    ///   ``LockError/lost(_:_:token:)`` of this election. ``LockError/session(_:)`` if it is useless to stand again:
    ///   rights are missing, or the client is closed.
    public func run(
        isolation: isolated (any Actor)? = #isolation,
        file: String = #fileID,
        line: Int = #line,
        _ lead: (Lease) async throws -> Void
    ) async throws {
        var backoff = TermBackoff()
        while !Task.isCancelled, !isShuttingDown {
            var elected = ContinuousClock.now
            do {
                let lease = try await campaign(file: file, line: line)
                elected = .now
                try await lease.run(
                    { lease in
                        // Another candidate of this client may have resigned for the shutdown, and made room for this
                        // one.
                        guard !isShuttingDown else { return }
                        do {
                            try await lead(lease)
                        } catch  where lease.lossByNow() != nil {
                            // Whatever `lead` throws on its way out says no more than that it was cancelled.
                            reportLateError(error)
                            throw CancellationError()
                        }
                    }, isolation: isolation)
            } catch LockError.lost(path, _, token: _) {
                // The candidate stands again.
            } catch  where (Task.isCancelled || isShuttingDown) && error.saysNoMoreThanCancelled {
                return
            } catch LockError.session(let error) where error.code == .closed && isShuttingDown {
                return
            }
            let pause = backoff.pause(afterTermOf: .now - elected)
            if backoff.shouldWarn { warnOfShortTerms(backoff.shortTerms, pause: pause) }
            if pause > .zero { await wait(for: pause) }
        }
    }

    /// Returns after `pause`, or earlier if the task is cancelled, a shutdown begins or the session ends.
    private func wait(for pause: Duration) async {
        let isOver = Promise<Void>()
        let timer = TimerThread.shared.schedule(at: .now + pause) { isOver.resolve(()) }
        defer { TimerThread.shared.cancel(timer) }
        let stopObserving = client.onShutdownOrSessionEnd { isOver.resolve(()) }
        defer { stopObserving() }
        await ServiceShutdown.whileObserved {
            _ = await isOver.valueUnlessCancelled()
        } onShutdown: {
            isOver.resolve(())
        }
    }

    private var isShuttingDown: Bool { client.isShuttingDown || ServiceShutdown.hasBegun }

    // MARK: Logging

    private func logTerm(of lease: Lease) {
        let logger = client.configuration.logger
        let metadata: Logger.Metadata = [
            "zookeeper.lock.path": "\(path)", "zookeeper.lock.token": "\(lease.fencingToken)",
        ]
        logger.report(.info, "became the leader", metadata: metadata)
        _ = lease.holder.onLoss { reason in
            logger.report(.warning, "lost the leadership (\(reason))", metadata: metadata)
        }
        lease.holder.onRelease { [weak holder = lease.holder] in
            if holder?.withTenure(\.loss) == nil { logger.report(.info, "resigned as the leader", metadata: metadata) }
        }
    }

    private func warnOfShortTerms(_ count: Int, pause: Duration) {
        client.configuration.logger.report(
            .warning,
            "leadership keeps ending within a second, so the candidate backs off; check why the leader's work returns",
            metadata: [
                "zookeeper.lock.path": "\(path)", "zookeeper.election.short-terms": "\(count)",
                "zookeeper.election.pause": "\(pause)",
            ])
    }

    private func reportLateError(_ error: any Error) {
        if case LockError.lost(path, _, _) = error { return }
        guard !error.saysNoMoreThanCancelled else { return }
        client.configuration.logger.report(
            .notice, "a leader that had lost the leadership ended with an error",
            metadata: ["zookeeper.lock.path": "\(path)", "zookeeper.error": "\(error)"])
    }
}

extension Lease {
    /// Steps down and lets the next candidate lead. The same as ``release()``.
    public func resign() async {
        await release()
    }
}

extension ZooKeeperClient {
    /// Returns the election at `path`.
    ///
    /// - Throws: `ZooKeeperError` with the code `invalidPath`, `invalidArgument`, `dataTooLarge` or `invalidACL`.
    public func election(
        _ path: String, options: LeaderElection.Options = .init()
    ) throws(ZooKeeperError) -> LeaderElection {
        try LeaderElection(NodePath(path), client: self, options: options)
    }
}
