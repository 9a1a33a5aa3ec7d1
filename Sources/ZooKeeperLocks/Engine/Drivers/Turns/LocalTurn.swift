import Locking
import Logging
import ZooKeeper

/// One turn with a contender that the tasks of a process share. It has the state that belongs to a single lease.
final class LocalTurn: LeaseHolder {
    typealias Turn = TurnMachine<TurnWaiter>.Turn

    let turn: Turn
    let contender: Contender
    private let turns: ProcessTurns
    private let tenure: Locked<Tenure<LeaseEvent>>

    /// - Parameter revocation: A request to give up the lock that arrived before the turn began.
    init(_ turn: Turn, of contender: Contender, _ turns: ProcessTurns, revocation: LeaseEvent?) {
        self.turn = turn
        self.contender = contender
        self.turns = turns
        tenure = Locked(Tenure(lastingEvent: revocation))
    }

    func withTenure<R: Sendable>(_ body: (inout Tenure<LeaseEvent>) -> R) -> R { tenure.withLock { body(&$0) } }

    func lossByNow(_ stage: BodyStage?) -> LossReason? {
        let (loss, isReleased) = tenure.withLock { tenure in
            if let stage { tenure.bodyStage = stage }
            return (tenure.loss, tenure.isReleased)
        }
        if loss != nil || isReleased { return loss }
        return contender.lossByNow(nil)
    }

    /// Tells the holder that the lease is over. The turn itself ends later.
    func endEarly(_ reason: LossReason) { lost(reason) }

    @discardableResult
    func requestRelease() -> Bool {
        guard endTenure() else { return false }
        turns.ended(self)
        return true
    }

    func release() async {
        // If the turn passes to another task, or the lock is kept for the next one, there is nothing to wait for. Only
        // the last turn waits for the servers.
        guard endTenure(), let departing = turns.ended(self) else { return }
        await departing.release()
    }

    /// Passes the turn on. The znode stays, since the next turn in this process has a larger token.
    func takeAway(after limit: Duration) {
        guard requestRelease(), withTenure(\.bodyStage) != .over else { return }
        contender.client.configuration.logger.report(
            .error, "a holder kept its turn with a lock for too long and did not stop: the next turn begins",
            metadata: ["zookeeper.lock.path": "\(contender.path)", "zookeeper.lock.limit": "\(limit)"])
    }
}
