import ZooKeeper
import _ZooKeeperMutex

/// Reports when a body that awaits the current task loses its lease or batch.
///
/// Such a body has only the stop margin in which to end. A call inside it therefore does not wait for the server to
/// confirm a cleanup, which continues in the background.
final class EnclosingLoss: Sendable {
    private struct State {
        /// Cleared at the end, so that a lease does not retain those that enclosed its wait.
        var resources: [any HeldResource]
        var stopWaiting: (@Sendable () -> Void)?
        var handlers: [Int] = []
        var hasOccurred = false
    }

    private let state: Locked<State>

    /// Returns `nil` if no body awaits the current task.
    ///
    /// - Parameter ignored: A lease whose loss is not reported.
    /// - Parameter includingStarters: Whether to include bodies that started the task, but may not await it.
    convenience init?(in bodies: [RunningBody.Enclosing], ignoring ignored: Lease?, includingStarters: Bool = false) {
        let resources = bodies.compactMap { enclosing -> (any HeldResource)? in
            guard enclosing.awaitsCurrentTask || includingStarters else { return nil }
            guard let lease = enclosing.body.lease else { return enclosing.body.holder as? any HeldResource }
            return lease === ignored ? nil : lease.holder
        }
        if resources.isEmpty { return nil }
        self.init(resources)
    }

    private init(_ resources: [any HeldResource]) { state = Locked(State(resources: resources)) }

    /// Returns the object for a call from the current task. It allocates nothing for a call outside a body.
    @inline(never) static func ofCurrentTask(ignoring ignored: Lease? = nil) -> EnclosingLoss? {
        let bodies = RunningBody.enclosing
        return bodies.isEmpty ? nil : EnclosingLoss(in: bodies, ignoring: ignored)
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
    func stopping(_ stop: @escaping @Sendable () -> Void) -> EnclosingLoss { add(LossHandler(stop: { _ in stop() })) }

    private func add(_ handler: LossHandler) -> EnclosingLoss {
        let handlers = state.withLock { $0.resources }.map { $0.addLossHandler(handler) }
        state.withLock { $0.handlers = handlers }
        return self
    }

    /// Repeats the notification of a loss, for a cleanup that has only now begun. Does nothing if there was no loss.
    func notifyAgain() { state.withLock { $0.hasOccurred ? $0.stopWaiting : nil }?() }

    func end() {
        // The closure is released outside the lock, since a deinitializer may run.
        let (resources, handlers, _) = state.withLock {
            (exchange(&$0.resources, with: []), $0.handlers, $0.stopWaiting.take())
        }
        for (resource, handler) in zip(resources, handlers) { resource.removeLossHandler(handler) }
    }
}
