import Logging
import ZooKeeper
import _ZooKeeperMutex

/// One task's turn on a contender that the tasks of a process share. It stores the state of that task's lease.
final class LocalTurn: LeaseHolder {
    typealias Turn = ProcessTurns.Machine.Turn

    let turn: Turn
    let contender: Contender
    let crowdedWait: Locked<CancellationHistory.Wait?> = Locked(nil)
    private let start = Uptime.now
    private let turns: ProcessTurns
    private let holdState: Locked<HoldState<LeaseEvent>>

    /// - Parameter revocation: A revocation request that arrived before the turn began.
    init(_ turn: Turn, of contender: Contender, _ turns: ProcessTurns, revocation: LeaseEvent?) {
        self.turn = turn
        self.contender = contender
        self.turns = turns
        holdState = Locked(HoldState(stickyEvent: revocation))
    }

    var path: NodePath { contender.path }
    var client: ZooKeeperClient { contender.client }
    var grant: (token: FencingToken, time: Uptime)? { (turn.token, start) }

    /// Whether the turn was lost, the task that ends it is cancelled, or its body ended before its work did. One of its
    /// writes may then still be in flight.
    var wasInterrupted: Bool { Task.isCancelled || holdState.withLock { $0.loss != nil || $0.isLeftToWatchdogs } }

    func withHoldState<R: Sendable>(_ body: (inout HoldState<LeaseEvent>) -> R) -> R {
        holdState.withLock { body(&$0) }
    }

    func currentLoss(_ stage: BodyStage?) -> LossReason? {
        let (loss, isReleased) = holdState.withLock { holdState in
            if let stage { holdState.bodyStage = stage }
            return (holdState.loss, holdState.isReleased)
        }
        if loss != nil || isReleased { return loss }
        return contender.currentLoss(nil)
    }

    /// Notifies the holder that the lease is lost. The turn itself ends later.
    func endEarly(_ reason: LossReason) { handleLoss(reason) }

    func finishLoss() { finishLossOfLease() }

    @discardableResult
    func requestRelease() -> Bool {
        guard markReleased() else { return false }
        turns.endTurn(self)
        return true
    }

    func release() async {
        if let wait = crowdedWait.withLock({ $0 }) { contender.lockQueue.recordEnd(of: wait) }
        // Only the last turn waits for the server. There is nothing to wait for if the turn passes to another task, or
        // if the process keeps the lock for a future turn.
        guard markReleased(), let departing = turns.endTurn(self) else { return }
        await departing.release()
    }

    /// Ends the turn so that the next one can start.
    func forceRelease(after limit: Duration) {
        withHoldState { $0.isOverdue = true }
        let isFirstRelease = requestRelease()
        guard isFirstRelease, withHoldState(\.bodyStage) != .ended else { return }
        contender.client.reportLimited(
            .error, "a holder exceeded maximumHold during its turn and did not stop; starting the next turn",
            context: logContext,
            metadata: ["zookeeper.lock.path": "\(contender.path)", "zookeeper.lock.limit": "\(limit)"])
    }
}
