import Logging
import ZooKeeper
import _ZooKeeperMutex

extension Lease {
    /// Runs `body`, and **kills the process** if `body` is still running when the lock can pass to another client.
    ///
    /// Use a watchdog if the protected resource cannot check a fencing token, and the work can block or the process can
    /// be paused. The kernel sends `SIGKILL`, so the process needs no thread to stop in time. <doc:Watchdog> lists when
    /// that happens, and what it does not prevent.
    ///
    /// ```swift
    /// try await lock.withLock { lease in
    ///     try lease.withWatchdog { blockingWork() }
    /// }
    /// ```
    ///
    /// - Throws: Any error thrown by `body` or by ``checkHeld()``, or a ``LockError`` of the category
    ///   ``LockError/Category/misconfigured`` if the system is not Linux, the process has PID 1, or it cannot create a
    ///   timer. If the lease is not held or the watchdog cannot start, `body` does not run.
    public func withWatchdog<R>(_ body: () throws -> R) throws -> R {
        let watchdog = try Watchdog(self)
        defer { watchdog.stop() }
        return try body()
    }

    /// Runs the async closure `body`, and **kills the process** if `body` is still running when the lock can pass to
    /// another client; see <doc:Watchdog>.
    ///
    /// The closure runs in the calling task. Cancelling that task does not kill the process.
    ///
    /// - Throws: The same errors as the synchronous form of this method.
    public func withWatchdog<R>(_ body: () async throws -> R) async throws -> R {
        let watchdog = try Watchdog(self)
        defer { watchdog.stop() }
        return try await body()
    }
}

/// Keeps a ``KillTimer`` at the instant when a lease's lock can pass to another client.
private final class Watchdog: Sendable {
    /// What a running watchdog retains. It is dropped by ``stop()``, so that no deinitializer runs on `zk-lease`.
    private struct State {
        let lease: Lease
        let session: Session
        var deadline: Uptime?
        /// One stop margin after the client learned that the lock may have passed on.
        var endOfMargin: Uptime?
        /// The znodes that the session checks for this watchdog, after the contender has stopped its heartbeats.
        var monitored: (nodes: [NodePath], ids: [Session.MonitoredNodeID]) = ([], [])
        var removeHandlers: @Sendable () -> Void = {}
    }

    /// The running watchdogs, and whether ``poll()`` is scheduled.
    private static let all = Locked<(running: [ObjectIdentifier: Watchdog], isPolled: Bool)>(([:], false))
    private static let pollInterval: Duration = .milliseconds(50)

    private let timer: KillTimer
    private let state: Locked<State?>

    init(_ lease: Lease) throws(LockError) {
        try lease.checkHeld()
        guard let session = lease.contender.session else { throw .released(lease.path) }
        do { timer = try KillTimer(for: lease.path) } catch { throw .session(error) }
        state = Locked(State(lease: lease, session: session))
        update()

        let holder = lease.holder
        let loss = holder.onLoss { _ in self.leaseEnded() }
        // These two handlers run before the client deletes the znode, starts the next turn or closes the session.
        let release = holder.onRelease { self.leaseEnded() }
        let (observer, _) = session.observe { if case .ended = $0 { self.update() } }
        state.withLock {
            $0?.removeHandlers = {
                holder.removeLossHandler(loss)
                if let release { holder.removeReleaseHandler(release) }
                session.removeObserver(observer)
            }
        }
        let wasPolled = Self.all.withLock { all in
            all.running[ObjectIdentifier(self)] = self
            return exchange(&all.isPolled, with: true)
        }
        if !wasPolled { Self.schedulePoll(at: .now + Self.pollInterval) }
    }

    func stop() {
        guard let last = state.withLock({ $0.take() }) else { return }
        timer.delete()
        Self.all.withLock { $0.running[ObjectIdentifier(self)] = nil }
        last.removeHandlers()
        last.monitored.ids.forEach(last.session.stopMonitoring)
    }

    /// Moves the timer, and returns its deadline. It follows the rules of ``TimerThread/leaseDeadlines``.
    @discardableResult
    private func update() -> Uptime? {
        state.withLock { state in
            guard var current = state else { return nil }
            defer { state = current }
            let (lease, session, contender) = (current.lease, current.session, current.lease.contender)
            let (loss, isReleased, isForced) = lease.holder.withHoldState { ($0.loss, $0.isReleased, $0.isOverdue) }
            if isReleased && isForced || lease.client.hasAbandonedHolders { timer.fire() }

            var mayHavePassed = isReleased || loss == .nodeDeleted || contender.state.withLock { $0.isReleaseComplete }
            if case .ended = session.connectionStatus { mayHavePassed = true }
            if loss != nil, !mayHavePassed {
                // The znodes still block other clients, so renew the session's lease in the meantime. With a handler, they
                // count as a holder's, for which the session leaves a silent server in time.
                if case let nodes = contender.nodes, nodes != current.monitored.nodes {
                    current.monitored.ids.forEach(session.stopMonitoring)
                    let isConfirmed = contender.configuration.waitsForConfirmedLease
                    let ids = nodes.map { session.startMonitoring($0, confirmed: isConfirmed, onEnd: { _ in }) }
                    current.monitored = (nodes, ids)
                }
                mayHavePassed = !current.monitored.ids.allSatisfy(session.isMonitoring)
            }
            // A missing znode can turn out to have been replaced by a downgrade.
            current.endOfMargin = mayHavePassed ? current.endOfMargin ?? .now + session.stopMargin : nil

            let validUntil = Uptime(lease.validUntil)
            let deadline = min(validUntil, current.endOfMargin ?? validUntil)
            if exchange(&current.deadline, with: deadline) != deadline { timer.arm(at: deadline) }
            return deadline
        }
    }

    private func leaseEnded() {
        update()
        guard let lease = state.withLock({ $0?.lease }) else { return }
        lease.client.reportLimited(
            .error, "a lease ended inside withWatchdog; the process will be killed unless the closure stops in time",
            context: lease.holder.logContext,
            metadata: [
                "zookeeper.lock.path": "\(lease.path)",
                "zookeeper.lock.acquired": "\(lease.origin.file):\(lease.origin.line)",
            ])
    }

    private static func schedulePoll(at due: Uptime) { _ = TimerThread.leaseDeadlines.schedule(atUptime: due, poll) }

    /// Updates all watchdogs. It polls more often near a deadline, because the stop margin can be shorter than the
    /// interval. With thousands of watchdogs, it leaves most of the time to the holders that are stopping.
    @Sendable private static func poll() {
        let running = all.withLock { all in
            all.isPolled = !all.running.isEmpty
            return Array(all.running.values)
        }
        guard !running.isEmpty else { return }
        let start = Uptime.now
        let remaining = running.compactMap { $0.update() }.min().map { $0 - start } ?? pollInterval
        schedulePoll(at: .now + min(pollInterval, max(remaining / 4, (.now - start) * 4, .milliseconds(1))))
    }
}
