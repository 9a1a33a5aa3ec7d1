public import ZooKeeper

/// A result that one process computes while the others wait for it. Use it for a cache that is rebuilt, a job that must
/// not run twice, or a request that was submitted again.
///
/// ```swift
/// var options = RunOnce.Options()
/// options.timeToLive = .seconds(300)
/// let prices = try client.runOnce("/cache/prices", options: options)
/// let bytes = try await prices.value(timeout: .seconds(30)) { lease in try await downloadPrices() }
/// ```
///
/// The process that computes holds a ``DistributedLock`` below the path, and its computation is cancelled if the lease
/// is lost. The transaction that stores the result also checks the lease, so a process that goes on computing after the
/// others believed it dead cannot publish its result. If the computing process is killed, exactly one other process
/// computes: the next in line. All waiters get the result at the same time, as soon as it is there.
///
/// A result is small: at most ``maximumLength`` bytes. Store larger data elsewhere, and only its location here.
public struct RunOnce: Sendable {
    /// The settings of a result.
    public struct Options: Sendable {
        /// A description of the program for people, at most 4096 bytes; see ``Owner/label``.
        public var label: String?
        /// The rights on the znodes below the path, and on the path itself if it is created; see
        /// ``DistributedLock/Options/acl``.
        public var acl: [ACL] = [.open]
        /// How long a result is valid after it was stored; `nil` for as long as the path exists. Callers that waited
        /// for a result get it in any case.
        ///
        /// The age of a result is counted from the time at which the leader of the servers stored it, by the leader's
        /// clock. This machine's clock only measures the time since. The client asks the servers for their time at most
        /// once for each result, by creating and deleting a znode below the result's in one transaction. A client that
        /// has no right to do so uses its own machine's clock instead.
        ///
        /// If somebody sets the servers' clock, clients that have looked at the result before are not affected. The
        /// others use the clock as it is. If it was set forward, the result ends too early. If it was set back, the
        /// result lives longer by the same amount, but a result whose time is more than a second in the future does not
        /// count.
        public var timeToLive: Duration?
        /// What waiters receive when the computation throws. The setting of the process that computes applies.
        public var failure = Failure.retry
        /// Whether to compute only with a confirmed lease; see ``DistributedLock/Options/waitsForConfirmedLease``.
        public var waitsForConfirmedLease = false
        /// The longest time that one computation may take, one second or more; see
        /// ``DistributedLock/Options/maximumHold``.
        public var maximumHold: Duration?

        /// Creates the default options.
        public init() {}
    }

    /// What waiters receive when a computation throws an error.
    public enum Failure: Hashable, Sendable {
        /// No error: the next in line computes.
        case retry
        /// A description of the error, as ``RunOnceError/failed(_:description:by:)``. All callers that are waiting at
        /// that moment receive it; a caller that comes later computes. A cancelled computation is not a failure: the
        /// next in line computes.
        case share
    }

    /// The path below which the result is kept.
    public let path: NodePath
    /// The settings that this value was created with.
    public let options: Options
    /// The client that asks for the result.
    public var client: ZooKeeperClient { lock.client }

    /// The largest result, in bytes.
    public static let maximumLength = 950_000

    let lock: DistributedLock
    var result: NodePath { path.appending(unchecked: "result") }

    /// Creates a result at `path`, to be computed once for all.
    ///
    /// - Throws: `ZooKeeperError` with the code `invalidPath`, `invalidArgument`, `dataTooLarge` or `invalidACL`.
    public init(_ path: NodePath, client: ZooKeeperClient, options: Options = Options()) throws(ZooKeeperError) {
        func refuse(_ detail: String) -> ZooKeeperError {
            ZooKeeperError(.invalidArgument, operation: "run once", path: path, detail: detail)
        }
        guard path != .root else { throw refuse("the root cannot hold a result: name a path below it") }
        if let life = options.timeToLive, life <= .zero { throw refuse("a time to live of \(life): use more than 0") }
        var configuration = QueueConfiguration()
        configuration.label = options.label
        configuration.acl = options.acl
        configuration.isWithinRecipe = true
        configuration.waitsForConfirmedLease = options.waitsForConfirmedLease
        configuration.maximumHold = options.maximumHold
        lock = try DistributedLock(path.appending("lock"), client: client, configuration: configuration)
        self.path = path
        self.options = options
    }

    // MARK: The result

    /// Returns the valid result if there is one; otherwise waits for it, or computes it here.
    ///
    /// `compute` runs on the caller's actor, in a task of its own that is cancelled if the lease is lost. If somebody
    /// invalidates the result in the meantime, `compute` runs again. If `compute` requests the same result, that call
    /// throws ``LockError/wouldDeadlock(_:_:)``, or times out if it has a timeout.
    ///
    /// The call survives lost connections and servers that do not answer, as the wait for a lock does. The result is
    /// stored in the znode `result` below the path. If that znode has data of another program, it is not overwritten:
    /// the call throws ``LockError/session(_:)`` with `invalidArgument`.
    ///
    /// - Parameters:
    ///   - timeout: The longest time to wait for somebody else's result or for the turn to compute, including the
    ///     servers' answers; `nil` for no limit. Zero waits only for the servers, not for other processes. The timeout
    ///     stops counting once it is the caller's turn to compute.
    ///   - isolation: The actor that `compute` runs on: that of the caller.
    ///   - file: The file of the call, named in the log if the lease for the computation is dropped.
    ///   - line: The line of the call, for the same.
    ///   - compute: Computes the result. Receives the lease under which it runs.
    /// - Throws: What `compute` throws, to its own caller; ``RunOnceError/failed(_:description:by:)`` if another
    ///   computation failed and failures are shared; ``RunOnceError/tooLarge(_:length:limit:)``; otherwise what
    ///   ``DistributedLock/withLock(timeout:isolation:file:line:_:)`` throws: ``LockError/timedOut(_:ahead:holder:)``,
    ///   ``LockError/cancelled(_:)``, ``LockError/lost(_:_:token:)``, ``LockError/session(_:)``. A waiter that throws
    ///   leaves nothing behind.
    public func value(
        timeout: Duration? = nil,
        isolation: isolated (any Actor)? = #isolation,
        file: String = #fileID,
        line: Int = #line,
        _ compute: (Lease) async throws -> [UInt8]
    ) async throws -> [UInt8] {
        if let timeout, timeout < .zero {
            throw LockError.session(
                ZooKeeperError(
                    .invalidArgument, operation: "run once", path: path,
                    detail: "a timeout of \(timeout): make it zero, to wait for nobody, or more"))
        }
        let begin = ContinuousClock.now
        let patience = Patience(timeout)
        let view = try await ask(patience) { () async throws(ZooKeeperError) in try await lookForOwn() }
        let judgement = RunOnceJudgement(timeToLive: options.timeToLive, baseline: view.zxid)
        let verdict = try await ask(patience) { () async throws(ZooKeeperError) in
            try await judged(view, judgement)
        }
        if let value = try value(of: verdict) { return value }
        while true {
            switch try await role(judgement, within: timeout?.rest(since: begin), file: file, line: line) {
            case .over(let verdict):
                if let value = try value(of: verdict) { return value }
            case .computes(let lease):
                var result: [UInt8]?
                do {
                    return try await lease.run(
                        { lease in
                            let bytes = try await run(compute, judgement, lease)
                            result = bytes
                            return bytes
                        }, isolation: isolation)
                } catch {
                    // The lease may end right after the result was stored. Everybody else gets the result then.
                    guard case LockError.lost = error, let result else { throw error }
                    return result
                }
            }
        }
    }

    /// Returns the valid result if there is one; otherwise `nil`. This neither waits for a result nor computes one.
    ///
    /// The server that this client is connected to may be behind; see ``invalidate()``.
    ///
    /// - Throws: `ZooKeeperError`: `notAuthorized` if the result may not be read, or what any request may throw.
    public func current() async throws(ZooKeeperError) -> [UInt8]? {
        let view = try await look()
        let judgement = RunOnceJudgement(timeToLive: options.timeToLive, baseline: view.zxid)
        guard case .value(let bytes) = try await judged(view, judgement) else { return nil }
        return bytes
    }

    func value(of verdict: RunOnceJudgement.Verdict) throws -> [UInt8]? {
        switch verdict {
        case .value(let bytes): return bytes
        case .failure(let description, let owner):
            throw RunOnceError.failed(path, description: description, by: owner)
        case .compute: return nil
        }
    }
}

extension ZooKeeperClient {
    /// Returns the result at `path`, which is computed once for all.
    ///
    /// - Throws: `ZooKeeperError` with the code `invalidPath`, `invalidArgument`, `dataTooLarge` or `invalidACL`.
    public func runOnce(_ path: String, options: RunOnce.Options = .init()) throws(ZooKeeperError) -> RunOnce {
        try RunOnce(NodePath(path), client: self, options: options)
    }
}
