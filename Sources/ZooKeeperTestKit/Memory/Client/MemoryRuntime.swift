import Dispatch
internal import ZooKeeper
import _ZooKeeperMutex

/// Runs an in-memory ensemble in real time, one step at a time, on a dedicated serial queue.
///
/// Each step changes the state while holding the lock. Sessions are notified afterwards, on the queue but outside the
/// lock, so their callbacks can submit requests.
final class MemoryRuntime: Sendable {
    private let queue = DispatchQueue(label: "zk-memory")
    private let state: Locked<MemoryState>
    private let lastNumber = Locked(0)
    private let start = ContinuousClock.now

    init(_ configuration: EnsembleModel.Configuration) {
        state = Locked(MemoryState(EnsembleModel(configuration)))
        queue.async { [weak self] in self?.run { _ in } }
        scheduleTimer()
    }

    func reserveNumber() -> Int {
        lastNumber.withLock { number in
            number += 1
            return number
        }
    }

    /// Runs `body` asynchronously, after all previously scheduled work.
    func schedule(_ body: @escaping @Sendable (inout MemoryState) -> Void) {
        queue.async { self.run(body) }
    }

    /// Runs `body` and waits for it. Do not call this on the queue itself.
    func perform(_ body: @escaping @Sendable (inout MemoryState) -> Void) {
        queue.sync { run(body) }
    }

    /// Runs `body` asynchronously and returns its result after the resulting notifications have been delivered.
    func value<R: Sendable>(_ body: @escaping @Sendable (inout MemoryState) -> R) async -> R {
        let result = Promise<R>()
        let notified = Promise<Void>()
        queue.async {
            self.run { result.resolve(body(&$0)) }
            notified.resolve(())
        }
        await notified.value()
        return await result.value()
    }

    /// Stops running steps until ``resume()`` is called.
    func pause() { queue.suspend() }
    func resume() { queue.resume() }

    private func run(_ body: @Sendable (inout MemoryState) -> Void) {
        let elapsed = (ContinuousClock.now - start).milliseconds
        let notifications = state.withLock { state in
            state.advance(until: elapsed)
            body(&state)
            state.deliverAll()
            return state.takeNotifications()
        }
        for (session, notification) in notifications {
            switch notification {
            case .link(let change): session.connectionChanged(change)
            case .response(let id, let result): session.complete(id, result)
            case .event(let id, let event): session.fired(id, event.kind)
            }
        }
        // Reconnect in a later step, after the sessions have been notified of the connection loss.
        let needsConnections = state.withLock { $0.needsConnections }
        if needsConnections { schedule { $0.connectAll() } }
    }

    /// Schedules a step for the model's next deadline, and repeats that for as long as the runtime exists.
    private func scheduleTimer() {
        let due = state.withLock { $0.nextDue }
        TimerThread.shared.schedule(at: start + .milliseconds(due)) { [weak self] in
            self?.schedule { _ in }
            self?.queue.async { [weak self] in self?.scheduleTimer() }
        }
    }
}
