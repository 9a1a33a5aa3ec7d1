import Locking
import ZooKeeper

/// A task that is waiting for its turn within the process.
final class TurnWaiter: Sendable {
    enum Outcome: Sendable {
        case granted(LocalTurn)
        /// The task left the local queue. `ahead` is the number of tasks that were ahead of it in this process.
        case left(QueueMachine.ExitReason, ahead: Int)
        /// The shared contender failed to enter the queue, or was withdrawn from it.
        case contenderExited(QueueMachine.ExitReason, Contender)
    }

    private struct State {
        var continuation: UnsafeContinuation<Void, Never>?
        var outcome: Outcome?
        var ticket: UInt64?
        var tasksAhead = 0
        var exitReason: QueueMachine.ExitReason?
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

    /// The reason why the task wants to stop waiting, or `nil` if it wants to continue.
    var exitReason: QueueMachine.ExitReason? { state.withLock { $0.exitReason } }

    /// The tasks of this process that were ahead on arrival, if any.
    var delay: AdmissionDelay? { state.withLock { $0.tasksAhead > 0 ? .contenders($0.tasksAhead) : nil } }

    /// Resumes `continuation` when there is an outcome.
    func wait(_ continuation: UnsafeContinuation<Void, Never>) {
        let hasOutcome = state.withLock { state in
            if state.outcome == nil { state.continuation = continuation }
            return state.outcome != nil
        }
        if hasOutcome { continuation.resume() }
    }

    /// Stores the ticket that identifies the task in the local queue.
    ///
    /// - Returns: The exit reason if the task stopped waiting before it had a ticket; otherwise `nil`.
    func setTicket(_ ticket: UInt64, behind tasksAhead: Int) -> QueueMachine.ExitReason? {
        state.withLock { state in
            (state.ticket, state.tasksAhead) = (ticket, tasksAhead)
            return state.exitReason
        }
    }

    func setTimer(_ timer: TimerThread.ID) {
        let hasOutcome = state.withLock { state in
            state.timer = timer
            return state.outcome != nil
        }
        if hasOutcome { TimerThread.shared.cancel(timer) }
    }

    /// Records that the task wants to stop waiting.
    ///
    /// - Returns: The ticket to remove from the local queue, or `nil` if the task has no ticket yet or is already
    ///   leaving.
    func leave(_ reason: QueueMachine.ExitReason) -> UInt64? {
        state.withLock { state in
            guard state.exitReason == nil else { return nil }
            state.exitReason = reason
            return state.ticket
        }
    }

    /// Records the outcome and resumes the task. Later outcomes are ignored.
    func finishWait(_ outcome: Outcome) {
        let settled = state.withLock { state -> (UnsafeContinuation<Void, Never>?, TimerThread.ID?)? in
            guard state.outcome == nil else { return nil }
            state.outcome = outcome
            defer { (state.continuation, state.timer) = (nil, nil) }
            return (state.continuation, state.timer)
        }
        guard let (continuation, timer) = settled else { return }
        // Measure the hold from now rather than from when the task resumes, because that task may itself be stuck.
        if case .granted(let turn) = outcome, let maximumHold { turn.limitHold(to: maximumHold) }
        if let timer { TimerThread.shared.cancel(timer) }
        continuation?.resume()
    }
}
