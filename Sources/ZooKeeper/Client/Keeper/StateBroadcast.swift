import _ZooKeeperMutex

/// Publishes the state of a client to any number of subscribers. No state is published after `closed`.
final class StateBroadcast: Sendable {
    private struct Core {
        var state = SessionState.connecting
        var subscribers = SlotArray<AsyncStream<SessionState>.Continuation>()
    }

    private let core = Locked(Core())
    private let metrics: ClientMetrics?

    init(_ metrics: ClientMetrics?) { self.metrics = metrics }

    var state: SessionState { core.withLock { $0.state } }

    /// Publishes a state and returns whether the state changed.
    @discardableResult
    func publish(_ state: SessionState) -> Bool {
        let change = core.withLock { core -> (SessionState, [AsyncStream<SessionState>.Continuation])? in
            guard core.state != .closed, core.state != state else { return nil }
            let last = core.state
            core.state = state
            var subscribers: [AsyncStream<SessionState>.Continuation] = []
            core.subscribers.forEach { subscribers.append($1) }
            return (last, subscribers)
        }
        guard let (last, subscribers) = change else { return false }
        metrics?.recordStateChange(from: last, to: state)
        for subscriber in subscribers {
            subscriber.yield(state)
            if state == .closed { subscriber.finish() }
        }
        return true
    }

    /// Returns a stream of the current state and all later ones.
    func states() -> AsyncStream<SessionState> {
        let (stream, continuation) = AsyncStream.makeStream(
            of: SessionState.self, bufferingPolicy: .bufferingNewest(256))
        let key = core.withLock { core -> UInt64? in
            continuation.yield(core.state)
            return core.state == .closed ? nil : core.subscribers.insert(continuation)
        }
        guard let key else {
            continuation.finish()
            return stream
        }
        continuation.onTermination = { [weak self] _ in
            // Return the subscriber from the closure, so that it is released outside the lock.
            let removed = self?.core.withLock { $0.subscribers.remove(key) }
            _ = removed
        }
        return stream
    }
}
