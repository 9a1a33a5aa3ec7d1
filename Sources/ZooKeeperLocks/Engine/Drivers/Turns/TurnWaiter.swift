import Locking
import ZooKeeper

/// A task that waits for its turn in the process.
final class TurnWaiter: Sendable {
    enum Outcome: Sendable {
        case granted(LocalTurn)
        /// The task has left the line. `ahead` counts the tasks that were ahead in this process.
        case left(QueueMachine.Departure, ahead: Int)
        /// The entry into the queue has failed, or was withdrawn.
        case departed(QueueMachine.Departure, Contender)
    }

    private struct State {
        var continuation: UnsafeContinuation<Void, Never>?
        var outcome: Outcome?
        var ticket: UInt64?
        var departure: QueueMachine.Departure?
        var timer: TimerThread.ID?
    }

    let onPosition: (@Sendable (QueuePosition) -> Void)?
    /// Whether the task runs in a holder's body, and so keeps waiting during a graceful shutdown.
    let isForHolder: Bool
    private let maximumHold: Duration?
    private let state = Locked(State())

    init(maximumHold: Duration? = nil, isForHolder: Bool = false, onPosition: (@Sendable (QueuePosition) -> Void)?) {
        self.isForHolder = isForHolder
        self.maximumHold = maximumHold
        self.onPosition = onPosition
    }

    var outcome: Outcome? { state.withLock { $0.outcome } }

    /// Why the task does not want to wait any longer; `nil` if it does.
    var departure: QueueMachine.Departure? { state.withLock { $0.departure } }

    /// Resumes `continuation` when there is an outcome.
    func wait(_ continuation: UnsafeContinuation<Void, Never>) {
        let isOver = state.withLock { state in
            if state.outcome == nil { state.continuation = continuation }
            return state.outcome != nil
        }
        if isOver { continuation.resume() }
    }

    /// Sets the ticket that the task leaves the line with.
    ///
    /// - Returns: Why the task does not want to wait, if it gave up before it had a ticket; otherwise `nil`.
    func waits(with ticket: UInt64) -> QueueMachine.Departure? {
        state.withLock { state in
            state.ticket = ticket
            return state.departure
        }
    }

    func waits(until timer: TimerThread.ID) {
        let isOver = state.withLock { state in
            state.timer = timer
            return state.outcome != nil
        }
        if isOver { TimerThread.shared.cancel(timer) }
    }

    /// Records that the task does not want to wait any longer.
    ///
    /// - Returns: The ticket to leave the line with; `nil` if there is none yet, or if the task is already leaving.
    func leave(_ departure: QueueMachine.Departure) -> UInt64? {
        state.withLock { state in
            guard state.departure == nil else { return nil }
            state.departure = departure
            return state.ticket
        }
    }

    /// Records the outcome and resumes the task. Only the first outcome counts.
    func conclude(_ outcome: Outcome) {
        let settled = state.withLock { state -> (UnsafeContinuation<Void, Never>?, TimerThread.ID?)? in
            guard state.outcome == nil else { return nil }
            state.outcome = outcome
            defer { (state.continuation, state.timer) = (nil, nil) }
            return (state.continuation, state.timer)
        }
        guard let (continuation, timer) = settled else { return }
        // The time counts from now, not from when the task resumes, since that task may be the one that is stuck.
        if case .granted(let turn) = outcome, let maximumHold { turn.limitHold(to: maximumHold) }
        if let timer { TimerThread.shared.cancel(timer) }
        continuation?.resume()
    }
}
