import ZooKeeper
import _ZooKeeperMutex

/// Cancels the body of an attempt if an operator stops it. The lock stays held until the body has ended.
final class StopObserver: Sendable {
    /// What has happened first during the attempt.
    private enum FirstEvent {
        case operatorStopped(summary: String)
        case bodyEnded
    }

    private struct State {
        var timer: TimerThread.ID?
        var task: Task<Void, Never>?
    }

    /// How long a body runs before the instance watches for a stop. A shorter run saves that request, and an operator
    /// needs longer to find the run and store the stop.
    private static let delay: Duration = .milliseconds(5)

    private let firstEvent: Promise<FirstEvent> = Promise()
    private let state: Locked<State> = Locked(State())

    /// Call this in the task of the body.
    init(of attempt: JobLedger.Attempt, in ledger: JobLedger) {
        let body = RunningBody.enclosing.last?.body
        let observe: @Sendable () async -> Void = { [firstEvent] in
            let summary = await ledger.waitForStop(of: attempt) { firstEvent.current == nil }
            if let summary, firstEvent.resolve(.operatorStopped(summary: summary)) { body?.cancel() }
        }
        let timer = TimerThread.shared.schedule(at: .now + Self.delay) { [self] in
            state.withLock { $0.task = Task.detached { await observe() } }
        }
        state.withLock { $0.timer = timer }
    }

    /// Who has stopped the body before it ended, and why.
    var stop: String? { if case .operatorStopped(let summary)? = firstEvent.current { summary } else { nil } }

    func recordEndOfBody() {
        firstEvent.resolve(.bodyEnded)
        if let timer = state.withLock(\.timer) { TimerThread.shared.cancel(timer) }
    }

    func cancel() { state.withLock(\.task)?.cancel() }
}
