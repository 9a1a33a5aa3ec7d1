import ZooKeeper

/// The way into a queue that the recipes with a queue have in common: enter under a policy, wait, and hold a lease.
///
/// This is a class so that all contenders that enter by it share the same path, client and options.
final class QueueEntrance: Sendable {
    let path: NodePath
    let client: ZooKeeperClient
    let options: DistributedLock.Options
    let policy: QueuePolicy
    /// The data that the path is created with.
    let parentData: [UInt8]
    let metrics: LockMetrics?

    /// - Parameters:
    ///   - parentData: The data that the path is created with; `nil` for that of the policy.
    ///   - operation: The name of the recipe, for errors.
    init(
        _ path: NodePath, client: ZooKeeperClient, options: DistributedLock.Options, policy: QueuePolicy,
        parentData: [UInt8]? = nil, operation: String
    ) throws(ZooKeeperError) {
        try Self.check(path, options, roomForNames: 128, operation: operation)
        guard options.fairness == .strict || policy.claim == .exclusive else {
            throw ZooKeeperError(
                .invalidArgument, operation: operation, path: path,
                detail: "a \(operation) has to be strictly fair: only with a lock can tasks take turns")
        }
        self.path = path
        self.client = client
        self.options = options
        self.policy = policy
        self.parentData = parentData ?? policy.parentData
        metrics = LockMetrics.of(client)
    }

    /// Checks what every recipe requires of its path and options.
    ///
    /// - Parameter roomForNames: The largest length of the names of znodes below the path, in bytes.
    static func check(
        _ path: NodePath, _ options: DistributedLock.Options, roomForNames: Int, operation: String
    ) throws(ZooKeeperError) {
        func refuse(_ detail: String) -> ZooKeeperError {
            ZooKeeperError(.invalidArgument, operation: operation, path: path, detail: detail)
        }
        guard path != .root else { throw refuse("the root cannot be a \(operation): name a path below it") }
        guard path.string.utf8.count <= NodePath.maximumLength - roomForNames else {
            throw ZooKeeperError(
                .invalidPath, operation: operation, path: path,
                detail: "the path is too long: leave \(roomForNames) bytes for the names below it")
        }
        guard options.label?.utf8.count ?? 0 <= Owner.maximumLabelLength else {
            throw ZooKeeperError(
                .dataTooLarge, operation: operation, path: path,
                detail: "the label has more than \(Owner.maximumLabelLength) bytes")
        }
        guard options.payload?.count ?? 0 <= Owner.maximumPayloadLength else {
            throw ZooKeeperError(
                .dataTooLarge, operation: operation, path: path,
                detail: "the payload has more than \(Owner.maximumPayloadLength) bytes")
        }
        if let hold = options.maximumHold, hold < .seconds(1) {
            throw refuse("a maximum hold of \(hold) is not allowed: use one second or more")
        }
        if let fault = options.fairness.fault { throw refuse(fault) }
        guard !options.acl.isEmpty else {
            throw ZooKeeperError(
                .invalidACL, operation: operation, path: path, detail: "the list of access rights is empty")
        }
    }

    /// Creates an entrance that differs from `other` only in its policy.
    init(_ other: QueueEntrance, policy: QueuePolicy) {
        path = other.path
        client = other.client
        options = other.options
        metrics = other.metrics
        self.policy = policy
        parentData = policy.parentData
    }

    /// See ``DistributedLock/acquire(timeout:onPosition:file:line:)``.
    func acquire(
        timeout: Duration?, onPosition: (@Sendable (QueuePosition) -> Void)?, file: String, line: Int
    ) async throws(LockError) -> Lease {
        let plan = try WaitPlan(self, timeout: timeout)
        return try await wait(for: contender(plan, onPosition: onPosition), plan, file: file, line: line)
    }

    /// Has `contender` enter its queues, and waits for the lease.
    func wait(for contender: Contender, _ plan: WaitPlan, file: String, line: Int) async throws(LockError) -> Lease {
        let wait = ObservedWait(self)
        let endsWithService = plan.endsWithService
        await ServiceShutdown.whileObserved {
            await withTaskCancellationHandler {
                await withUnsafeContinuation { contender.wait($0, within: plan.timeout) }
            } onCancel: {
                contender.giveUp(.cancelled)
            }
        } onShutdown: {
            if endsWithService { contender.giveUp(.shuttingDown) }
        }
        plan.end()
        if let lease = contender.lease(file: file, line: line) {
            wait.ended(with: lease, isHandover: contender.driver.hasWaited)
            return lease
        }
        let error = plan.explaining(await contender.error())
        wait.ended(with: error)
        throw error
    }

    /// Creates the contender for ``acquire(timeout:onPosition:file:line:)``. This is a function of its own because the
    /// frame of that method would otherwise have room for these variables during the whole wait.
    @inline(never) private func contender(
        _ plan: WaitPlan, onPosition: (@Sendable (QueuePosition) -> Void)?
    ) -> Contender {
        let onlyIfAvailable = plan.timeout == .zero
        let driver = QueueDriver(self, onlyIfAvailable: onlyIfAvailable, onPosition: onPosition)
        return Contender(self, driver: driver, onlyIfAvailable: onlyIfAvailable, outlastsDraining: plan.isForHolder)
    }

    /// Returns the error for a caller that does not wait for others, but has waited in vain for the servers.
    func noAnswer(on path: NodePath) -> LockError {
        .session(
            ZooKeeperError(
                .requestTimedOut, operation: "acquire", path: path,
                detail: client.explaining("no response within \(client.configuration.requestTimeout)")))
    }

    func check(_ timeout: Duration?) throws(LockError) {
        guard let timeout, timeout < .zero else { return }
        throw .session(
            ZooKeeperError(
                .invalidArgument, operation: "acquire", path: path,
                detail: "a timeout of \(timeout) is not allowed: use zero to try once, or more"))
    }

    /// See ``DistributedLock/tryAcquire(file:line:)``.
    func tryAcquire(file: String, line: Int) async throws(LockError) -> Lease? {
        try await unlessTimedOut { () async throws(LockError) in
            try await acquire(timeout: .zero, onPosition: nil, file: file, line: line)
        }
    }
}
