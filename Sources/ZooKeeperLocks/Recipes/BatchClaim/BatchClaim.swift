public import ZooKeeper

/// Hands out batches of items, such as rows or jobs, to workers in any number of processes. No two workers hold the
/// same item at the same time.
///
/// ```swift
/// let jobs = try client.batchClaim("/jobs/rows")
/// let batch = try await jobs.claim(unfinishedRows, upTo: 50)
/// for item in batch.items {
///     try batch.checkHeld(item.id)
///     try await table.finish(item.id, token: item.fencingToken)
///     await batch.release(item.id)
/// }
/// ```
///
/// Nobody waits: items that another worker holds are skipped. If the items are free, a claim takes about one round
/// trip, since all requests are sent back to back, and no more of them than items that are wanted.
///
/// An item becomes free again when its owner releases it, when the owner's session ends, or, if the owner is alive but
/// stuck, some time after ``Options/maximumHold``. Unless the item was released cleanly, the next owner learns the
/// number of its own attempt and who had the item before (``ClaimedItem/attempt``, ``ClaimedItem/previousOwner``). An
/// owner that is killed is counted, at whatever moment that happens.
///
/// The claim does not know which items exist, nor which are finished. Look at an item *after* it was claimed, and write
/// the outcome, with the token, before the item is released.
public struct BatchClaim: Sendable {
    /// The settings of a batch claim.
    public struct Options: Sendable {
        /// A description of the owner, which others can read, at most 4096 bytes; see ``Owner/label``.
        public var label: String?
        /// Data of the owner for others, in any format that they agree on. At most 65536 bytes, stored once for each
        /// item.
        public var payload: [UInt8]?
        /// The rights on the znodes of a claim, and on the path if it is created.
        public var acl: [ACL] = [.open]
        /// The longest time that a batch may be held, one second or more; `nil` for no limit. An owner that is alive
        /// but stuck is warned when a tenth of that time is left (``ClaimEvent/holdEnds(_:)``). At the end of the time
        /// the batch is lost. After another tenth of the time its items are given to others, whether the owner has
        /// stopped or not.
        public var maximumHold: Duration?

        /// Creates the default options.
        public init() {}
    }

    /// The path below which the claims are kept.
    public let path: NodePath
    /// The client whose session owns what is claimed.
    public let client: ZooKeeperClient
    /// The settings that the batch claim was created with.
    public let options: Options

    /// The longest name of an item, in UTF-8 bytes.
    public static let maximumItemLength = 512

    /// Creates a batch claim at `path`.
    ///
    /// - Throws: `ZooKeeperError` with the code `invalidPath`, `invalidArgument`, `dataTooLarge` or `invalidACL`.
    public init(_ path: NodePath, client: ZooKeeperClient, options: Options = Options()) throws(ZooKeeperError) {
        try QueueConfiguration(
            label: options.label, payload: options.payload, acl: options.acl, maximumHold: options.maximumHold
        )
        .validate(for: path, roomForNames: ClaimPaths.roomForNames, operation: "batch claim")
        self.path = path
        self.client = client
        self.options = options
    }

    /// Claims up to `count` of `items`, in their order, and skips items that another owner holds.
    ///
    /// The claim survives lost connections. If the session expires in the meantime, the items obtained in it are lost,
    /// and the claim begins anew in the next session, within the time that is left.
    ///
    /// - Parameters:
    ///   - items: Any number of items, each named once. An item's name is that of a znode: no slash, at most
    ///     ``maximumItemLength`` bytes.
    ///   - count: The largest number of items to claim, from 0 on.
    ///   - timeout: The longest time that the claim may take in all; `nil` for the client's request timeout.
    ///   - file: The file of the call, named in the log if the batch is dropped without a release.
    ///   - line: The line of the call, for the same.
    /// - Returns: The items that were obtained, which may be none.
    /// - Throws: ``LockError/cancelled(_:)`` if the calling task is cancelled; ``LockError/session(_:)`` with
    ///   `invalidArgument` for invalid names, before anything is sent; ``LockError/session(_:)`` if ZooKeeper refuses,
    ///   or does not answer in time. In each case nothing is claimed when this throws. Only if the connection is lost,
    ///   or the server takes more than a second, does the removal go on in the background. A claim that threw counts as
    ///   an attempt only if an earlier owner had not released the item, or if the session ended in the middle of the
    ///   claim. If the claim went on in the next session, its own attempt in the previous one may count, too.
    public func claim(
        _ items: [String], upTo count: Int, timeout: Duration? = nil, file: String = #fileID, line: Int = #line
    ) async throws(LockError) -> ClaimedBatch {
        if let flaw = flaw(items, count, timeout) { throw .session(flaw) }
        let limit = (timeout ?? client.configuration.requestTimeout).bounded
        let deadline = ContinuousClock.now + limit
        while true {
            let session = try await session(by: deadline)
            switch await claim(items, upTo: count, in: session, by: deadline, (file, line)) {
            case .success(let batch): return batch
            // The marks and claims are gone with the session, so the items are free in the next one.
            case .failure(let failure) where failure.code == .sessionExpired && ContinuousClock.now < deadline:
                continue
            case .failure(let failure): throw error(failure)
            }
        }
    }

    /// Makes one attempt, in one session. It does not run on the caller's actor, which may be busy: the longest hold
    /// counts from the moment when the batch is confirmed.
    ///
    /// - Returns: A batch that is confirmed and kept alive. If this fails, nothing is claimed.
    @concurrent private func claim(
        _ items: [String], upTo count: Int, in session: Session, by deadline: ContinuousClock.Instant,
        _ origin: (file: String, line: Int)
    ) async -> Result<ClaimedBatch, RequestFailure> {
        switch await ClaimRun(self, items, wanted: count, in: session, by: deadline).run() {
        case .failure(let failure): return .failure(failure)
        case .success(let obtained):
            let claimed = obtained.map {
                ClaimedBatch.Claimed(
                    ClaimedItem(
                        id: items[$0.index], fencingToken: FencingToken(rawValue: $0.zxid), attempt: $0.attempt,
                        previousOwner: $0.previous), $0.paths)
            }
            let batch = ClaimedBatch(self, claimed, session, file: origin.file, line: origin.line)
            if let failure = await batch.confirm(by: deadline) {
                await batch.giveBack()
                return .failure(failure)
            }
            batch.keep()
            // A shutdown that began in the meantime would wait for the whole batch.
            guard !isEndedByShutdown else {
                await batch.giveBack()
                return .failure(.shuttingDown)
            }
            return .success(batch)
        }
    }

    /// Whether the client's shutdown rejects a claim of the current task.
    private var isEndedByShutdown: Bool {
        client.shutdownEndsWait(isForHolder: ShutdownExemption(for: [path], on: client).fromClient)
    }

    private func error(_ failure: RequestFailure) -> LockError {
        failure.code == .cancelled
            ? .cancelled(path)
            : .session(failure.lacking("create", on: path).error(operation: "batch claim", path: path))
    }

    private func session(by deadline: ContinuousClock.Instant) async throws(LockError) -> Session {
        let session = Promise<Result<Session, ZooKeeperError>>()
        client.whenSession { session.resolve($0) }
        let timer = TimerThread.shared.schedule(at: deadline) {
            let detail = client.explaining("no session in time")
            session.resolve(.failure(ZooKeeperError(.requestTimedOut, operation: "batch claim", detail: detail)))
        }
        defer { TimerThread.shared.cancel(timer) }
        switch await session.valueUnlessCancelled() {
        case .success(let session):
            guard !isEndedByShutdown else {
                throw .session(RequestFailure.shuttingDown.error(operation: "batch claim", path: path))
            }
            return session
        case .failure(let error): throw .session(error)
        case nil: throw .cancelled(path)
        }
    }

    // MARK: What is wrong with a request

    private func flaw(_ items: [String], _ count: Int, _ timeout: Duration?) -> ZooKeeperError? {
        func refuse(_ detail: String) -> ZooKeeperError {
            ZooKeeperError(.invalidArgument, operation: "batch claim", path: path, detail: detail)
        }
        guard count >= 0 else { return refuse("asked for up to \(count) items: ask for 0 or more") }
        if let timeout, timeout <= .zero { return refuse("a timeout of \(timeout): make it more than zero") }
        var seen: Set<NodePath> = []
        for (index, item) in items.enumerated() {
            if let flaw = Self.flaw(item) { return refuse("item \(index): \(flaw)") }
            // Names are compared by their bytes, as the servers do.
            if !seen.insert(NodePath(unchecked: item)).inserted {
                return refuse("item \(index) is named twice: '\(item)'")
            }
        }
        return nil
    }

    static func flaw(_ item: String) -> String? {
        guard !item.isEmpty else { return "the name is empty" }
        guard item.utf8.count <= maximumItemLength else {
            return "the name has \(item.utf8.count) bytes: shorten it to at most \(maximumItemLength)"
        }
        guard !item.utf8.contains(UInt8(ascii: "/")) else { return "the name has a slash: '\(item)'" }
        do throws(ZooKeeperError) {
            _ = try NodePath("/items/" + item)
            return nil
        } catch {
            return error.detail
        }
    }
}

extension ZooKeeperClient {
    /// Returns a batch claim at `path`.
    ///
    /// - Throws: `ZooKeeperError` with the code `invalidPath`, `invalidArgument`, `dataTooLarge` or `invalidACL`.
    public func batchClaim(
        _ path: String, options: BatchClaim.Options = .init()
    ) throws(ZooKeeperError) -> BatchClaim {
        try BatchClaim(NodePath(path), client: self, options: options)
    }
}
