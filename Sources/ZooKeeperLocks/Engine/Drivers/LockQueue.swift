import ZooKeeper

/// The acquire logic that all queue-based recipes share: enter the queue under a policy, wait, and return a lease.
///
/// This is a class so that all contenders created from it share one copy of the path, client and configuration.
final class LockQueue: Sendable {
    /// The number of bytes that a lock's path must leave for the name of a contender.
    static let reservedNameLength = 128

    let path: NodePath
    /// The hash value of `path`, which each acquire needs several times.
    let pathHash: Int
    let client: ZooKeeperClient
    let configuration: QueueConfiguration
    let policy: QueuePolicy
    /// The data that the path is created with.
    let parentData: [UInt8]
    let metrics: LockMetrics?

    /// - Parameters:
    ///   - parentData: The data that the path is created with, or `nil` to use the policy's data.
    ///   - operation: The name of the recipe, for error messages.
    init(
        _ path: NodePath, client: ZooKeeperClient, configuration: QueueConfiguration, policy: QueuePolicy,
        parentData: [UInt8]? = nil, operation: String
    ) throws(ZooKeeperError) {
        try configuration.validate(for: path, reservedNameLength: Self.reservedNameLength, operation: operation)
        guard configuration.turns == nil || policy.claim == .exclusive else {
            throw ZooKeeperError(
                .invalidArgument, operation: operation, path: path,
                detail: "a \(operation) requires strict fairness: only an exclusive lock supports perProcess")
        }
        (self.path, pathHash) = (path, path.hashValue)
        self.client = client
        self.configuration = configuration
        self.policy = policy
        self.parentData = parentData ?? policy.parentData
        metrics = LockMetrics.of(configuration.recipe, named: configuration.metricsName, at: path, client)
    }

    /// Creates a copy of `other` with a different policy.
    init(_ other: LockQueue, policy: QueuePolicy) {
        (path, pathHash) = (other.path, other.pathHash)
        client = other.client
        configuration = other.configuration
        metrics = other.metrics
        self.policy = policy
        parentData = policy.parentData
    }

    /// Creates the queue of one key from that of its keyed lock, whose settings have been validated for every key.
    init(_ other: LockQueue, keyPath: NodePath) {
        (path, pathHash, client, configuration) = (keyPath, keyPath.hashValue, other.client, other.configuration)
        (policy, parentData) = (other.policy, other.parentData)
        metrics = LockMetrics.of(configuration.recipe, named: configuration.metricsName, at: path, client)
    }

    private init(_ other: LockQueue, label: String) {
        var configuration = other.configuration
        configuration.label = label
        (path, pathHash, client, self.configuration) = (other.path, other.pathHash, other.client, configuration)
        (policy, parentData, metrics) = (other.policy, other.parentData, other.metrics)
    }

    /// Returns the queue to use for a call in the current task; see ``Owner/withLabel(_:isolation:_:)``.
    @inline(never) func withScopedLabel() throws(LockError) -> LockQueue {
        guard let label = Owner.scopedLabel, !configuration.recipe.isLongRunning else { return self }
        if let error = Owner.labelError(label, operation: "acquire", path: path) { throw .session(error) }
        return LockQueue(self, label: label)
    }

    /// See ``DistributedLock/acquire(timeout:onPosition:file:line:)``.
    func acquire(
        timeout: Duration?, onPosition: (@Sendable (QueuePosition) -> Void)?, file: String, line: Int
    ) async throws(LockError) -> Lease {
        let queue = try withScopedLabel()
        let plan = try WaitPlan(self, timeout: timeout)
        return try await wait(for: queue.contender(plan, onPosition: onPosition), plan, file: file, line: line)
    }

    /// Enters `contender` into its queues and waits for the lease.
    func wait(for contender: Contender, _ plan: WaitPlan, file: String, line: Int) async throws(LockError) -> Lease {
        let wait = ObservedWait(self)
        // A closure that captures only one reference, which is not optional, needs no allocation.
        var onShutdown: @Sendable () -> Void = {}
        if plan.endsWithService {
            onShutdown = { TimerThread.shared.schedule(at: .now) { contender.abandonWait(.shuttingDown) } }
        }
        let enclosingLoss = plan.enclosingLoss
        enclosingLoss?.observe { contender.driver.cleanupTimedOut() }
        plan.exemptionExpiry?.observe { contender.abandonWait(.shuttingDown) }
        await ServiceShutdown.observeDirectly(onShutdown: onShutdown) {
            await withTaskCancellationHandler {
                await withUnsafeContinuation { contender.wait($0, within: plan.timeout) }
            } onCancel: {
                contender.abandonWait(.cancelled)
                enclosingLoss?.notifyAgain()
            }
        }
        plan.end()
        if let lease = contender.lease(file: file, line: line) {
            wait.ended(with: lease, isHandover: contender.driver.hasWaited)
            return lease
        }
        let error = plan.explaining(await contender.error())
        wait.ended(with: error, timeout: plan.timeout)
        throw error
    }

    /// Creates the contender for ``acquire(timeout:onPosition:file:line:)``. This is a separate function so that its
    /// variables do not occupy that method's async frame for the whole wait.
    @inline(never) private func contender(
        _ plan: WaitPlan, onPosition: (@Sendable (QueuePosition) -> Void)?
    ) -> Contender {
        let onlyIfAvailable = plan.timeout == .zero
        let driver = QueueDriver(
            self, onlyIfAvailable: onlyIfAvailable, nested: plan.nested, caller: plan.caller, onPosition: onPosition)
        return Contender(self, driver: driver, onlyIfAvailable: onlyIfAvailable, outlastsDraining: plan.isForHolder)
    }

    func validate(timeout: Duration?) throws(LockError) {
        guard let timeout, timeout < .zero else { return }
        throw .session(
            ZooKeeperError(
                .invalidArgument, operation: "acquire", path: path,
                detail: "the timeout must not be negative, but is \(timeout); use zero to try once"))
    }

    /// Acquires the lock only if it is available, and returns `nil` otherwise.
    func tryAcquire(file: String, line: Int) async throws(LockError) -> Lease? {
        try await unlessTimedOut { () async throws(LockError) in
            try await acquire(timeout: .zero, onPosition: nil, file: file, line: line)
        }
    }
}

/// Returns the result of `acquire`, or `nil` if it timed out.
func unlessTimedOut<Held: Sendable>(
    _ acquire: () async throws(LockError) -> Held
) async throws(LockError) -> Held? {
    do throws(LockError) {
        return try await LockSpan.expectingTimeout(acquire)
    } catch {
        if error.isReportedAsNil { return nil }
        throw error
    }
}
