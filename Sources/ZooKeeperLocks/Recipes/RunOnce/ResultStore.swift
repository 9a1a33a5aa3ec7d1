public import ZooKeeper

/// Results that are computed once for each key, and deleted after their time to live.
///
/// ```swift
/// let payments = try client.resultStore("/payments", timeToLive: .seconds(86_400))
/// try await payments.runOnce("order-4711").run(timeout: .seconds(30)) { _ in
///     try await charge(idempotencyKey: "order-4711")
/// }
/// ```
///
/// The result of a key is the ``RunOnce`` at `path.appending(key:)`. The store owns its path: its clients delete every
/// expired result directly under it, and what crashed calls have left there. They never delete a result that is valid or
/// being computed, or a znode that contains your own data.
///
/// The clients inspect each result about three times, and normally delete it within another time to live, or a second if
/// that is longer. A client takes part in that *sweep* from its first call that finds no valid result, until the result of
/// its last one is due for deletion. The clients keep their progress in the znode `%sweep`, and exclude each other and
/// `removeRunOnceResults` with the lock `%removal`. Both have an open ACL.
///
/// If a step of the sweep is due, closing a client waits for about half a second of it, or for a few seconds if the
/// servers stop responding.
///
/// Every client needs the `read`, `write` and `delete` permissions on all results, and logs a warning if it lacks them.
public struct ResultStore: Sendable {
    /// The path under which the results are stored.
    public let path: NodePath
    /// How long a result stays valid after it is stored, unless its options specify another time. See
    /// ``RunOnce/Options/timeToLive``.
    ///
    /// A result is kept for at least the time that its own call has specified, even if other clients use a shorter one.
    public let timeToLive: Duration
    /// The client used to read and store the results.
    public let client: ZooKeeperClient

    private let sweep: ExpirySweep

    /// Creates a handle to the store at `path`.
    ///
    /// - Throws: `ZooKeeperError` with the code `invalidArgument` if `path` is the root, or `timeToLive` is not positive.
    public init(_ path: NodePath, client: ZooKeeperClient, timeToLive: Duration) throws(ZooKeeperError) {
        func invalidArgument(_ detail: String) -> ZooKeeperError {
            ZooKeeperError(.invalidArgument, operation: "result store", path: path, detail: detail)
        }
        guard path != .root else { throw invalidArgument("a store cannot own the root znode; use a path below it") }
        guard timeToLive > .zero else {
            throw invalidArgument("timeToLive must be greater than zero, but is \(timeToLive)")
        }
        self.path = path
        self.timeToLive = timeToLive
        self.client = client
        sweep = ExpirySweep(under: path, lifetime: timeToLive, progress: SweepPosition.self) { names, fence, client in
            let removal = ResultRemoval(client: client, parent: path, honorsTimeToLive: true)
            try await removal.remove(names, olderThan: timeToLive, at: fence.now, fence)
            try removal.checkCompletion()
        }
    }

    /// Returns a handle to the result of `key`, which is any text of 1 to ``KeyedLock/maximumKeyLength`` bytes.
    ///
    /// - Throws: `ZooKeeperError` with the code `invalidArgument` if the key is empty or too long, or any error of
    ///   ``RunOnce/init(_:client:options:)``.
    public func runOnce(_ key: String, options: RunOnce.Options = .init()) throws(ZooKeeperError) -> RunOnce {
        var options = options
        options.timeToLive = options.timeToLive ?? timeToLive
        var once = try RunOnce(path.appending(key: key), client: client, options: options)
        once.sweep = sweep
        return once
    }
}

extension ZooKeeperClient {
    /// Returns a handle to the store at `path`, whose results are deleted after `timeToLive`.
    ///
    /// - Throws: `ZooKeeperError` with the code `invalidPath` or `invalidArgument`.
    public func resultStore(_ path: String, timeToLive: Duration) throws(ZooKeeperError) -> ResultStore {
        try ResultStore(NodePath(path), client: self, timeToLive: timeToLive)
    }
}
