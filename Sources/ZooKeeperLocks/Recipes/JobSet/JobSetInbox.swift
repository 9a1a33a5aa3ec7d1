import ZooKeeper
import _ZooKeeperMutex

/// Collects the events for one instance of a ``JobSet``, and wakes it.
final class JobSetInbox: Sendable {
    enum Event: Sendable {
        /// One of the job's watches has fired.
        case changed(NodePath)
        indirect case finished(JobRunner, JobSetStep.Outcome)
    }

    private struct State {
        var events: [Event] = []
        var wakeUp: Promise<Void> = Promise()
    }

    private let state: Locked<State> = Locked(State())

    func post(_ event: Event) {
        let wakeUp = state.withLock { state in
            state.events.append(event)
            return state.wakeUp
        }
        wakeUp.resolve(())
    }

    /// Returns the events so far, and a promise that is resolved when anything further happens.
    func take() -> (events: [Event], wakeUp: Promise<Void>) {
        state.withLock { state in (exchange(&state, with: State()).events, state.wakeUp) }
    }

    private func wake() { state.withLock(\.wakeUp).resolve(()) }

    /// Adds the tasks that wake the instance when its schedules change, a shutdown begins or the client closes.
    func observe(_ set: JobSet, in group: inout ThrowingDiscardingTaskGroup<any Error>) {
        group.addTask { [self] in
            while !Task.isCancelled {
                let replacement = set.table.current.replacement
                wake()
                _ = await replacement.valueUnlessCancelled()
            }
        }
        group.addTask { [self] in
            await ServiceShutdown.observe {
                _ = await set.client.shutdownBegan.valueUnlessCancelled()
                wake()
            } onShutdown: {
                self.wake()
            }
        }
        group.addTask { [self] in
            for await state in set.client.states where state == .closed { break }
            wake()
        }
    }
}
