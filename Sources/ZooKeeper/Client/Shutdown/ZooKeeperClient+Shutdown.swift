import Logging
import _ZooKeeperMutex

extension ZooKeeperClient {
    /// Suspends until the client is closed.
    ///
    /// Calling this method is optional. Use it in applications that run each component in a long-lived task. In a
    /// `ServiceGroup`, a graceful shutdown has the same effect as ``shutDown()``.
    ///
    /// If the calling task is cancelled, the client stops its holders and then closes. Their leases are reported as
    /// lost, which cancels their bodies, but the session stays open until those bodies have ended. This prevents other
    /// clients from acquiring a lock while its holder is still stopping. The client waits for at most one
    /// ``sessionTimeout``.
    ///
    /// A body cannot end while it awaits this method. If one of the client's bodies runs this method or cancels it, the
    /// method therefore returns without waiting for that body, and the client closes in the background.
    ///
    /// A lease from `acquire` has no body, so the client keeps that lock until you release it or its `validUntil` has
    /// passed.
    ///
    /// List the client first in a service group. Otherwise, its shutdown rejects the lock calls of running requests and
    /// cancels the leader. Any HTTP server can share the group if it is a `Service` that finishes its running requests
    /// at a graceful shutdown. In a Hummingbird application, you can also call `application.addServices(client)`.
    ///
    /// A group's graceful shutdown affects a service, and the tasks that it starts, only after all services that are
    /// listed after it have ended. If such a task is waiting outside a body, a method with a body throws
    /// `CancellationError`, even if it would return `nil` on a timeout. A batch claim is affected only if it is waiting
    /// in an outage. A lock that the task requests afterwards is still acquired if it is free, and otherwise the call
    /// throws the same error. To cancel a worker's running body instead of letting it finish, wrap the worker's loop in
    /// `cancelWhenGracefulShutdown`, and catch the `CancellationError`.
    ///
    /// A group cancels all of its services if one of them throws, or after its `maximumGracefulShutdownDuration`. Every
    /// call that is waiting for a lock then fails, and every lease and batch is lost with the reason `clientClosed`. If
    /// a holder is still running after one session timeout, the client logs an error and closes anyway. Neither that
    /// duration nor `maximumHold` ends a body that ignores its cancellation.
    public func run() async {
        guard !isAwaitedByOwnBody else { return await runInsideBody() }
        let bodies = await bodiesThatMayAwait {
            await ServiceShutdown.observe {
                _ = await keeper.finished.valueUnlessCancelled()
            } onShutdown: { [self] in
                groupShutdownBegan.resolve(())
                Task { await shutDown() }
            }
        }
        await stopHoldersAndClose(notAwaiting: bodies)
    }

    /// Implements ``run()`` for a caller that one of the holders awaits, and that therefore cannot await the holders.
    private func runInsideBody() async {
        await withDiscardingTaskGroup { group in
            let mayReturn = Promise<Void>()
            group.addTask { [keeper] in
                _ = await keeper.finished.valueUnlessCancelled()
                mayReturn.resolve(())
            }
            await ServiceShutdown.observe {
                await mayReturn.value()
            } onShutdown: { [self] in
                shutDownInBackground()
                mayReturn.resolve(())
            }
            group.cancelAll()
        }
        guard Task.isCancelled, state != .closed else { return }
        // A cancellation stops the holders. Begin that before returning, but wait for them in another task.
        _ = beginShutdown(.closing)
        Task.detached { await self.stopHoldersAndClose() }
    }

    /// Closes the client gracefully, after the current lock holders have finished.
    ///
    /// - Calls that are waiting for a lock, permits, leadership, a batch or a turn fail with
    ///   ``ZooKeeperError/Code/closed``, and so do all later attempts. The error has the category `shuttingDown`, even
    ///   for a method with a body. Calls made inside a holder's body are exempt, so that the holder can finish. Tasks
    ///   that a body starts are exempt only within limits, so that a chain of holders cannot prolong the shutdown
    ///   indefinitely, provided that each body ends once its lock calls have returned or thrown.
    /// - Bodies that hold a lock keep running and can still make requests. The bodies of elected leaders are cancelled.
    /// - When all holders have released their locks, the session ends and the client closes. Other clients can acquire
    ///   the locks immediately, without waiting for the session to time out.
    ///
    /// This method waits indefinitely. If you cancel the calling task, the remaining holders are stopped as described
    /// in ``run()``. If the session expires in the meantime, the holders lose their locks.
    ///
    /// When you call this method from a holder's body, it starts the shutdown and returns without waiting, because the
    /// client cannot close until that body has ended. A body's child tasks, which include the services of a nested
    /// service group, count as part of that body.
    ///
    /// In a `Task { }`, the method does wait, so the body must not await that task. Such a task can acquire locks while
    /// the body that started it is running, except that body's own lock. A body that began during the shutdown lets
    /// only its child tasks acquire locks, up to a limited depth.
    ///
    /// A shutdown waits behind a burst of requests only for work in progress: a holder, a record of finished work, a
    /// claim or its release, a change of permits or stripes, or the first element of a sequence. It discards other
    /// waiting requests, so await your writes first. If it is still waiting after one session timeout, the client logs
    /// a warning.
    ///
    /// Behind a burst, a waiter or the release of a lock delays the shutdown by a few seconds, after which the end of
    /// the session deletes their znodes. A call that has not joined a queue yet, such as `RunOnce.value`, gets one
    /// `requestTimeout`.
    public func shutDown() async {
        guard !isAwaitedByOwnBody else { return shutDownInBackground() }
        _ = beginShutdown(.draining)
        let reminder = TimerThread.shared.schedule(at: .now + sessionTimeout) { [logger = configuration.logger] in
            logger.report(
                .warning,
                "the shutdown is still waiting for holders to release their locks, or for records of finished work")
        }
        let bodies = await bodiesThatMayAwait {
            // If the session expires in the meantime, the client opens another one, which has to be drained too.
            var last: Promise<Void>?
            while let drained = beginShutdown(.draining), drained !== last {
                guard await drained.valueUnlessCancelled() != nil else { break }
                last = drained
            }
        }
        TimerThread.shared.cancel(reminder)
        await stopHoldersAndClose(notAwaiting: bodies)
    }

    private func shutDownInBackground() {
        _ = beginShutdown(.draining)
        Task.detached { await self.shutDown() }
    }

    var isAwaitedByOwnBody: Bool {
        RunningBody.enclosing.contains { $0.awaitsCurrentTask && $0.body.belongs(to: self) }
    }

    /// Runs `wait`, and returns this client's lock bodies that may be awaiting the calling task.
    ///
    /// A body that started or cancelled this task may now be waiting for it to end, so waiting for that body could
    /// deadlock. The result is empty unless the task has been cancelled.
    private func bodiesThatMayAwait(_ wait: () async -> Void) async -> [RunningBody] {
        let cancellers = Promise<[RunningBody.Enclosing]>()
        await withTaskCancellationHandler {
            await wait()
        } onCancel: {
            // The handler runs in the task that calls `cancel()`.
            cancellers.resolve(RunningBody.enclosing)
        }
        guard Task.isCancelled else { return [] }
        return (RunningBody.enclosing + (cancellers.current ?? [])).map(\.body).filter { $0.belongs(to: self) }
    }

    /// Like ``stopHoldersAndClose()``, but returns early if one of `bodies` is still running half a second after its
    /// cancellation, because that body may be awaiting the caller. The client then closes in the background.
    private func stopHoldersAndClose(notAwaiting bodies: [RunningBody]) async {
        guard !bodies.isEmpty else { return await stopHoldersAndClose() }
        let mayReturn = Promise<Void>()
        _ = beginShutdown(.closing)
        Task.detached {
            await self.stopHoldersAndClose()
            mayReturn.resolve(())
        }
        // Leave most of a short session timeout to the body, which can stop only after this call has returned.
        let timer = TimerThread.shared.schedule(at: .now + min(.milliseconds(500), sessionTimeout / 4)) {
            let isBodyStillRunning = bodies.contains { $0.holder != nil }
            if isBodyStillRunning { mayReturn.resolve(()) }
        }
        await mayReturn.value()
        TimerThread.shared.cancel(timer)
    }

    /// Reports every lease as lost, waits at most one session timeout for the holders to stop, and closes the client.
    /// Cancelling the calling task does not shorten the wait.
    package func stopHoldersAndClose() async {
        if state != .closed, let stopped = beginShutdown(.closing) {
            let limit = sessionTimeout
            let timer = TimerThread.shared.schedule(at: .now + limit) {
                [logger = configuration.logger, holdersAbandoned] in
                // Record this first, because resolving `stopped` lets the client close the session.
                if stopped.current == nil { holdersAbandoned.resolve(()) }
                let hasTimedOut = stopped.resolve(())
                guard hasTimedOut else { return }
                logger.report(
                    .error,
                    "closing the client although a holder has not stopped; another client may now acquire its lock",
                    metadata: ["zookeeper.waited": "\(limit)"])
            }
            await stopped.value()
            TimerThread.shared.cancel(timer)
        }
        await endSession()
    }

    /// Cancels the running bodies, and waits at most the stop margin for those that can end before the caller does.
    func stopBodies() async {
        for enclosing in RunningBody.enclosing where enclosing.awaitsCurrentTask && enclosing.body.belongs(to: self) {
            enclosing.body.stopDelayingClose()
        }
        let hasRunningBodies = runningBodies.beginClosing()
        guard hasRunningBodies, let margin = keeper.currentSession?.stopMargin else { return }
        _ = beginShutdown(.closing)
        let timer = TimerThread.shared.schedule(at: .now + margin) { [runningBodies, holdersAbandoned] in
            if runningBodies.allEnded.current == nil { holdersAbandoned.resolve(()) }
            runningBodies.allEnded.resolve(())
        }
        await runningBodies.allEnded.value()
        TimerThread.shared.cancel(timer)
    }

    /// Waits for the records of work that another task has finished, in what remains of the stop margin.
    func waitForRecords(ofCloseAt start: ContinuousClock.Instant) async {
        guard state == .connected, let session = keeper.currentSession,
            let allRecorded = session.delegate?.unfinishedWork.allRecorded
        else { return }
        let timer = TimerThread.shared.schedule(at: start + session.stopMargin) { allRecorded.resolve(()) }
        await allRecorded.value()
        TimerThread.shared.cancel(timer)
    }

    /// Returns a promise that resolves when the current session has no holders left; `nil` if there is no session.
    private func beginShutdown(_ stage: ShutdownStage) -> Promise<Void>? {
        shutdownStage.withLock { $0 = max($0 ?? stage, stage) }
        shutdownBegan.resolve(())
        return keeper.currentSession?.beginShutdown(stage)
    }

    /// Calls `handler` when a shutdown begins or the current session ends. If the client is already closed, the handler
    /// is called immediately.
    ///
    /// - Returns: A function that removes the handler.
    package func onShutdownOrSessionEnd(of session: Session? = nil, _ handler: @escaping @Sendable () -> Void) -> () ->
        Void
    {
        guard let session = session ?? keeper.currentSession else {
            if state == .closed { handler() }
            return {}
        }
        let (observer, status) = session.observe { event in
            switch event {
            case .shuttingDown, .ended: handler()
            case .connected, .suspended: break
            }
        }
        if case .ended = status { handler() }
        return { session.removeObserver(observer) }
    }

    /// Whether a shutdown has begun, either gracefully or by stopping the holders.
    package var isShuttingDown: Bool { shutdownStage.withLock { $0 != nil } }

    /// Whether a shutdown is about to close the session, or has closed it, although a holder has not stopped.
    package var hasAbandonedHolders: Bool { holdersAbandoned.current != nil }

    /// Returns whether a waiter must stop waiting because the client is shutting down.
    ///
    /// - Parameter isForHolder: Whether the waiter runs inside a holder's body. A graceful shutdown lets such waiters
    ///   continue so that the holder can finish.
    package func shutdownEndsWait(isForHolder: Bool) -> Bool {
        let stage = shutdownStage.withLock { $0 }
        return stage == .closing || (stage == .draining && !isForHolder)
    }
}
