import ZooKeeper

/// The acquire logic that all queue-based recipes share: enter the queue under a policy, wait, and return a lease.
///
/// This is a class so that all contenders created from it share one copy of the path, client and configuration.
final class LockQueue: Sendable {
    /// The number of bytes that a lock's path must leave for the name of a contender.
    static let reservedNameLength = 128

    /// The settings that do not depend on the path. The keys of a keyed lock share them, because each call has a queue.
    private final class Settings: Sendable {
        let configuration: QueueConfiguration
        let policy: QueuePolicy
        let parentData: [UInt8]

        init(_ configuration: QueueConfiguration, _ policy: QueuePolicy, parentData: [UInt8]?) {
            self.configuration = configuration
            self.policy = policy
            self.parentData = parentData ?? policy.parentData
        }
    }

    let path: NodePath
    /// The hash value of `path`, which each acquire needs several times.
    let pathHash: Int
    /// The hash value of the parent path, if the queue belongs to a key.
    let parentHash: Int?
    let client: ZooKeeperClient
    let metrics: LockMetrics?
    private let settings: Settings

    @inline(__always) var configuration: QueueConfiguration { settings.configuration }
    @inline(__always) var policy: QueuePolicy { settings.policy }
    /// The data that the path is created with.
    var parentData: [UInt8] { settings.parentData }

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
        self.path = path
        pathHash = path.hashValue
        parentHash = nil
        self.client = client
        settings = Settings(configuration, policy, parentData: parentData)
        metrics =
            configuration.isHousekeeping
            ? nil
            : LockMetrics.of(
                configuration.recipe, named: configuration.metricsName, at: configuration.metricsPath ?? path, client)
        // An election's observers only read, and its candidates record their need when they enter.
        if configuration.recipe != .election { client.leaseDemand.recordNeed() }
    }

    /// Creates a copy of `other` with a different policy, and optionally a different configuration.
    convenience init(_ other: LockQueue, policy: QueuePolicy, configuration: QueueConfiguration? = nil) {
        self.init(other, Settings(configuration ?? other.configuration, policy, parentData: nil))
    }

    /// Creates the queue of one key from that of its keyed lock, whose settings have been validated for every key.
    init(_ other: LockQueue, keyPath: NodePath) {
        path = keyPath
        pathHash = keyPath.hashValue
        parentHash = other.pathHash
        client = other.client
        settings = other.settings
        metrics = LockMetrics.of(other.configuration.recipe, named: other.configuration.metricsName, at: path, client)
    }

    private init(_ other: LockQueue, _ settings: Settings) {
        path = other.path
        pathHash = other.pathHash
        parentHash = other.parentHash
        client = other.client
        metrics = other.metrics
        self.settings = settings
    }

    /// Returns the plan of a call whose first step is a wait in this queue, unless it joins an enclosing scope.
    @inline(never) func plan(_ timeout: Duration?) -> CallPlan {
        CallPlan(timeout, waitsFirst: !configuration.isReentrant)
    }

    /// Returns the queue to use for a call in the current task; see ``Owner/withLabel(_:isolation:_:)``.
    private func withScopedLabel() throws(LockError) -> LockQueue {
        guard let label = Owner.scopedLabel, !configuration.isLongRunning else { return self }
        if let error = Owner.labelError(label, operation: "acquire", path: path) { throw .session(error) }
        var configuration = configuration
        configuration.label = label
        return LockQueue(self, Settings(configuration, policy, parentData: parentData))
    }

    /// See ``DistributedLock/acquire(timeout:onPosition:file:line:)``.
    ///
    /// Each waiting call keeps this async frame and those of its callers. Work with large values therefore belongs in
    /// synchronous functions that are not inlined.
    func acquire(
        _ queues: LockTicket.Queues? = nil, following call: CallPlan,
        onPosition: (@Sendable (QueuePosition) -> Void)? = nil,
        file: String, line: Int
    ) async throws(LockError) -> Lease {
        var ticket = try startWait(queues, call, onPosition: onPosition)
        var outcome = await ticket.outcome(endsWithService: ticket.plan.endsWithService)
        while mustWaitAgain(ticket, after: outcome) { try await waitAgain(&ticket, &outcome, call) }
        if let lease = endWait(of: ticket, outcome, file: file, line: line) { return lease }
        switch outcome {
        case .entered(let contender): try await fail(contender)
        case .neverEntered(let reason, let delay):
            try fail(ticket, for: reason, after: delay)
        }
    }

    @inline(never) private func fail(_ contender: Contender) async throws(LockError) -> Never {
        throw report(await contender.error(), of: contender.ticket)
    }

    @inline(never) private func fail(
        _ ticket: LockTicket, for reason: QueueMachine.ExitReason, after delay: AdmissionDelay?
    ) throws(LockError) -> Never {
        throw report(ticket.error(for: reason, at: path, delay: delay), of: ticket)
    }

    /// Returns whether the call's grant was returned, or its first attempt has timed out; see ``CancellationHistory``.
    @inline(never) private func mustWaitAgain(_ ticket: LockTicket, after outcome: LockTicket.Outcome) -> Bool {
        if case .entered(let contender) = outcome, !contender.receive(for: ticket.plan.collector) { return true }
        return ticket.firstAttempt != nil && ticket.interruption == .timedOut && !outcome.isGranted
    }

    /// Replaces `ticket` and `outcome` with those of the call's next wait.
    @inline(never) private func waitAgain(
        _ ticket: inout LockTicket, _ outcome: inout LockTicket.Outcome, _ call: CallPlan
    ) async throws(LockError) {
        var call = call.withPlace
        call.collector = ticket.plan.collector
        if case .entered(let contender) = outcome, contender.exitInfo == nil {
            // The lock was granted, but the client has released it because the task did not collect it in time.
            await contender.release()
            call = call.afterReturnedGrant
        } else if let first = ticket.firstAttempt {
            // The first attempt has timed out; see `CancellationHistory`.
            await pause(after: first, of: call)
        }
        let previous = ticket
        defer { previous.plan.end() }
        ticket = try startWait(ticket.queues, call, after: previous, onPosition: ticket.onPosition)
        outcome = await ticket.outcome(endsWithService: ticket.plan.endsWithService)
    }

    @inline(never) private func startWait(
        _ queues: LockTicket.Queues?, _ call: CallPlan, after previous: LockTicket? = nil,
        onPosition: (@Sendable (QueuePosition) -> Void)?
    ) throws(LockError) -> LockTicket {
        let queue = try withScopedLabel()
        var plan = try WaitPlan(self, paths: queues?.paths, call)
        let observed = previous?.observed ?? ObservedWait.start(self)
        do {
            try plan.begin(call, in: self, paths: queues?.paths)
        } catch {
            plan.end()
            observed?.ended(with: error, timeout: call.timeout)
            throw error
        }
        let ticket = LockTicket(
            queue, queues: queues, consume plan, observed: observed, after: previous?.firstAttempt,
            onPosition: onPosition)
        ticket.start()
        return ticket
    }

    /// Ends the wait, and returns the lease, or `nil` if the lock was not granted.
    @inline(never) private func endWait(
        of ticket: LockTicket, _ outcome: LockTicket.Outcome, file: String, line: Int
    ) -> Lease? {
        ticket.plan.end()
        guard case .entered(let contender) = outcome, let lease = contender.lease(file: file, line: line) else {
            return nil
        }
        ticket.observed?.ended(with: lease, isHandover: contender.driver.hasWaited)
        return lease
    }

    /// Records a failed wait for metrics, tracing and the ``CancellationHistory``, and returns the error to throw.
    @inline(never) private func report(_ error: consuming LockError, of ticket: LockTicket) -> LockError {
        // An obstacle is a reason why the wait could not succeed, such as a lock that the caller itself holds.
        let error = ticket.plan.hasObstacle ? ticket.plan.explaining(error) : error
        if let wait = ticket.crowdedWait, Task.isCancelled { recordEnd(of: wait, in: ticket.queues) }
        if case .permitsDisagree = error, configuration.readInitialData != nil {
            // Only `PermitTransition` sets `readInitialData`. It accepts two numbers of permits during a rolling
            // update, so it tries again with the number that it found, or else reports the error itself.
            ticket.observed?.discard()
        } else {
            ticket.observed?.ended(with: error, timeout: ticket.plan.timeout)
        }
        return error
    }

    /// Acquires the lock only if it is available, and returns `nil` otherwise.
    func tryAcquire(_ call: CallPlan = .unlimited, file: String, line: Int) async throws(LockError) -> Lease? {
        try await unlessTimedOut { () async throws(LockError) in
            try await acquire(following: call.asTry, file: file, line: line)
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
