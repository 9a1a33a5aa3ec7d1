import ZooKeeper
import _ZooKeeperMutex

/// Reports when a body that awaits the current task, or a watchdog's closure around it, loses its lease or batch.
///
/// Such a body or closure has only the stop margin in which to end. A call inside it therefore does not wait for the
/// server to confirm a cleanup, which continues in the background.
final class EnclosingLoss: Sendable {
    private struct Source {
        let resource: any HeldResource
        /// If set, a loss counts only while this watchdog is running.
        var watchdog: Watchdog?
    }

    private struct State {
        /// Cleared at the end, so that a lease does not retain those that enclosed its wait.
        var sources: [Source]
        var stopWaiting: (@Sendable () -> Void)?
        var handlers: [Int] = []
        var hasOccurred = false
    }

    private let state: Locked<State>

    /// Collects the leases and batches whose loss concerns the current task: those of the bodies that await it, and of
    /// the watchdogs that are still running. Returns `nil` if there are none.
    ///
    /// - Parameter ignored: A lease whose loss is not reported.
    /// - Parameter includingStarters: Whether to include bodies that started the task, but may not await it.
    convenience init?(
        in bodies: [RunningBody.Enclosing], under watchdogs: [Watchdog], ignoring ignored: Lease?,
        includingStarters: Bool = false
    ) {
        let resources = bodies.compactMap { enclosing -> (any HeldResource)? in
            guard enclosing.awaitsCurrentTask || includingStarters else { return nil }
            // A running body without a lease holds a batch.
            guard let lease = enclosing.body.lease else { return enclosing.body.holder as? any HeldResource }
            return lease === ignored ? nil : lease.holder
        }
        var sources = resources.map { Source(resource: $0) }
        for watchdog in watchdogs {
            guard let lease = watchdog.lease, lease !== ignored else { continue }
            sources.append(Source(resource: lease.holder, watchdog: watchdog))
        }
        if sources.isEmpty { return nil }
        self.init(sources)
    }

    private init(_ sources: [Source]) { state = Locked(State(sources: sources)) }

    /// Returns the object for a call from the current task. It allocates nothing outside a body or a watchdog's closure.
    @inline(never) static func ofCurrentTask(in bodies: [RunningBody.Enclosing] = RunningBody.enclosing)
        -> EnclosingLoss?
    {
        let watchdogs = Watchdog.enclosing
        if bodies.isEmpty, watchdogs.isEmpty { return nil }
        return EnclosingLoss(in: bodies, under: watchdogs, ignoring: nil)
    }

    /// Calls `stopWaiting` on each loss, and immediately after an earlier one. ``end()`` must be called afterwards.
    @discardableResult
    func observe(_ stopWaiting: @escaping @Sendable () -> Void) -> EnclosingLoss {
        state.withLock { $0.stopWaiting = stopWaiting }
        return add(
            LossHandler(notify: { [self] _ in
                state.withLock { $0.hasOccurred = true }
                notifyAgain()
            }))
    }

    /// Like ``observe(_:)``, for a closure that cancels a body; see ``LossHandler/stop``.
    @discardableResult
    func stopping(_ stop: @escaping @Sendable () -> Void) -> EnclosingLoss { add(LossHandler(stop: { _ in stop() })) }

    private func add(_ handler: LossHandler) -> EnclosingLoss {
        let handlers = state.withLock { $0.sources }.map { source in
            source.resource.addLossHandler(source.watchdog?.whileRunning(handler) ?? handler)
        }
        state.withLock { $0.handlers = handlers }
        return self
    }

    /// Repeats the notification of a loss, for a cleanup that has only now begun. Does nothing if there was no loss.
    func notifyAgain() { state.withLock { $0.hasOccurred ? $0.stopWaiting : nil }?() }

    func end() {
        // The closure is released outside the lock, since a deinitializer may run.
        let (sources, handlers, _) = state.withLock {
            (exchange(&$0.sources, with: []), $0.handlers, $0.stopWaiting.take())
        }
        for (source, handler) in zip(sources, handlers) { source.resource.removeLossHandler(handler) }
    }
}
