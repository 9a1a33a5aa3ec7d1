import Logging
import Synchronization
import ZooKeeper
import _ZooKeeperMutex

/// Runs a session's ``PathRenewal`` attempts, at most one for each path, and keeps the calls that wait for them.
final class PathRenewalDriver: Sendable {
    /// A call that cannot enter the queue of an exhausted path.
    struct Waiter: Sendable {
        let call: any RequestOwner
        /// When the call stops waiting for readers or holders of permits, or `nil` if it never does.
        let sharingLimit: Uptime?
        let onBusy: @Sendable (QueueView.Ahead) -> Void
        let completion: @Sendable (Result<Void, RequestFailure>) -> Void
    }

    private struct Run {
        var waiters: [Waiter] = []
        var position: QueueView.Ahead?
    }

    private struct State {
        var runs: [NodePath: Run] = [:]
        var schedule = RenewalSchedule()
        var gate = RenewalGate()

        var isActive: Bool { !runs.isEmpty || !gate.isEmpty }
    }

    /// What the attempts for one path have in common. It must not retain the client.
    private struct Context: Sendable {
        let session: Session
        let makeAttempt: @Sendable () -> PathRenewal
    }

    private static let maximumBackgroundRuns = 16
    /// The pause after a temporary failure, if calls are waiting for the renewal.
    private static let retryPause = Duration.milliseconds(100)

    private let state = Locked(State())
    private let isActive = Atomic(false)

    /// Whether no path is being renewed, which every entry checks.
    var isIdle: Bool { !isActive.load(ordering: .relaxed) }

    func isGateClosed(for path: NodePath) -> Bool { state.withLock { $0.gate.isClosed(for: path, at: .now) } }

    func record(_ queue: QueueListing, of path: NodePath) {
        guard queue.contenders.last?.sequence.needsRenewal == true || !isIdle else { return }
        state.withLock { state in
            state.gate.record(queue, of: path, at: .now)
            isActive.store(state.isActive, ordering: .relaxed)
        }
    }

    func hasWaiters(for path: NodePath) -> Bool { state.withLock { $0.runs[path]?.waiters.isEmpty == false } }

    /// Starts to renew a path, unless that is in progress.
    ///
    /// - Parameter waiter: A call that cannot enter the queue before the renewal, or `nil` to renew the path in the
    ///   background. Recent failures or too many other renewals postpone the latter.
    func renew(
        _ path: NodePath, in session: Session, for waiter: Waiter?, makeAttempt: @escaping @Sendable () -> PathRenewal
    ) {
        let (isNew, position) = state.withLock { state -> (isNew: Bool, position: QueueView.Ahead?) in
            let isBackground = waiter == nil
            if isBackground {
                let mayRunInBackground =
                    state.schedule.isDue(path, at: .now) && state.runs.count < Self.maximumBackgroundRuns
                guard mayRunInBackground else { return (isNew: false, position: nil) }
            }
            let isNew = state.runs[path] == nil
            state.runs[path, default: Run()].waiters += waiter.map { [$0] } ?? []
            isActive.store(true, ordering: .relaxed)
            return (isNew, state.runs[path]?.position)
        }
        // A renewal reports the contenders that delay it when it first finds them, which a later waiter has missed.
        if let position { waiter?.onBusy(position) }
        if isNew { start(Context(session: session, makeAttempt: makeAttempt), after: .zero) }
    }

    private func start(_ context: Context, after pause: Duration) {
        TimerThread.shared.schedule(at: .now + pause) { [self] in
            let attempt = context.makeAttempt()
            perform(attempt.firstAction, of: attempt, since: .now, context)
        }
    }

    private func perform(_ action: PathRenewal.Action, of attempt: PathRenewal, since start: Uptime, _ context: Context)
    {
        switch action {
        case .finish(let outcome): finish(attempt, outcome, context)
        case .send(let requests, after: .zero):
            context.session.submitAnchored(requests) { [self] results in
                var attempt = attempt
                // Calls wait for a renewal only if the path has no numbers left, which can happen during an attempt.
                if hasWaiters(for: attempt.path) { attempt.isExhausted = true }
                let action = attempt.handle(results, elapsed: .now - start)
                updateWaiters(of: attempt)
                perform(action, of: attempt, since: start, context)
            }
        case .send(let requests, let pause):
            TimerThread.shared.schedule(at: .now + pause) { [self] in
                perform(.send(requests), of: attempt, since: start, context)
            }
        }
    }

    /// Reports the queue to the waiting calls, and forgets those that have ended.
    private func updateWaiters(of attempt: PathRenewal) {
        let (waiters, isFirstReport) = state.withLock { state in
            let previous = state.runs[attempt.path]
            state.runs[attempt.path]?.position = attempt.position
            return (previous?.waiters ?? [], previous?.position == nil)
        }

        if let position = attempt.position {
            let isHeadShared: Bool =
                switch ContenderName(position.head)?.claim {
                case .read, .permits: true
                case .exclusive, .write, nil: false
                }
            for waiter in waiters {
                if isFirstReport { waiter.onBusy(position) }
                // Only a call that could share the lock has a limit. Readers and holders of permits may themselves be
                // waiting for such a call, so it fails instead of deadlocking.
                if isHeadShared, let limit = waiter.sharingLimit, limit < .now {
                    waiter.completion(.failure(.exhausted(Self.busyRemedy)))
                }
            }
        }

        // Other threads only append, so `waiters` is still a prefix of the stored array.
        let remaining = waiters.filter { !$0.call.hasEnded }
        state.withLock { $0.runs[attempt.path]?.waiters.replaceSubrange(waiters.indices, with: remaining) }
    }

    /// Removes the attempt's renewer, and logs its outcome. Then
    /// completes the waiting calls, or tries again for them after a temporary failure.
    private func finish(_ attempt: PathRenewal, _ outcome: PathRenewal.Outcome, _ context: Context) {
        let session = context.session
        let path = attempt.path
        switch attempt.renewer {
        case .created(let node): session.discard(node)
        case .unknown(let prefix): session.abandonCreate(of: prefix)
        case nil: break
        }
        let hasEnded = if case .ended = session.connectionStatus { true } else { false }
        let (waiters, retries, warns) = state.withLock { state -> (waiters: [Waiter], retries: Bool, warns: Bool) in
            let warns = state.schedule.record(outcome, of: path, at: .now)
            if outcome.isTemporary, !hasEnded, state.runs[path]?.waiters.isEmpty == false {
                return (waiters: [], retries: true, warns: warns)
            }
            let waiters = state.runs.removeValue(forKey: path)?.waiters ?? []
            isActive.store(state.isActive, ordering: .relaxed)
            return (waiters: waiters, retries: false, warns: warns)
        }
        var remedy: String?
        if case .impossible(let text) = outcome { remedy = text + ", or delete the path while no client uses it" }
        if outcome == .renewed {
            session.logger.report(
                .info, "renewed the sequence numbers of a lock's path", metadata: ["zookeeper.lock.path": "\(path)"])
        } else if warns {
            session.logger.report(
                .warning,
                "cannot renew a lock's path, which is running out of sequence numbers; \(remedy ?? Self.busyRemedy)",
                metadata: ["zookeeper.lock.path": "\(path)"])
        }
        if retries { return start(context, after: Self.retryPause) }
        // The calls fail if the renewal is impossible, and otherwise enter the queue again. The end of the session
        // reaches them separately.
        for waiter in waiters where !hasEnded {
            waiter.completion(remedy.map { .failure(.exhausted($0)) } ?? .success(()))
        }
    }

    private static let busyRemedy = "let its queue become empty once, for example by briefly stopping its holders"
}

extension RequestFailure {
    fileprivate static func exhausted(_ remedy: String) -> RequestFailure {
        RequestFailure(
            .sequenceExhausted,
            detail: "the lock's path has used all 2^31 - 1 sequence numbers, and cannot be renewed; \(remedy)")
    }
}

extension Session {
    /// Sends the requests of a renewal. Its transaction recreates the path, which may be the last znode with its ACL.
    fileprivate func submitAnchored(_ requests: [Request], handler: @escaping @Sendable ([RequestResult]) -> Void) {
        var operations: [Transaction.Operation] = []
        for case .commit(let transaction) in requests { operations += transaction }
        let deadline = RequestDeadline.keepingPlace(after: timeout)
        anchor(creationsIn: operations[...], deadline: deadline) { [self] failure in
            if let failure { return handler(requests.map { _ in .failure(failure) }) }
            submitAll(requests, deadline: deadline, handler: handler)
        }
    }
}
