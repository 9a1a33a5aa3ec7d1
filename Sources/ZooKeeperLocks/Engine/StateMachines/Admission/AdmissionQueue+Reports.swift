import Logging
import ZooKeeper

/// What delayed a call in the client before it timed out.
enum AdmissionDelay: Sendable {
    indirect case noRoom(RequestFailure)
    /// The session already had this many contenders for the same lock.
    case contenders(Int)
    /// Calls had to wait for the entries of other calls.
    case backlog
}

/// Explains why calls are waiting in the client.
extension AdmissionQueue {
    /// The waiters of the queued calls, in order.
    var waiters: [Waiter] {
        var queued: [(arrival: Int, waiter: Waiter)] = []
        calls.forEach { _, call in if let waiter = call.waiter { queued.append((call.arrival, waiter)) } }
        return queued.sorted { $0.arrival < $1.arrival }.map(\.waiter)
    }

    private var neededBytes: Int { shortage.flatMap { calls[$0.place.ticket]?.demand.bytes } ?? 0 }

    /// Returns what has delayed a call in the client. The result is `nil` if no call is queued, this one never was, and
    /// no contender of this session was ahead of it.
    func delay(of ticket: Ticket, _ conditions: AdmissionConditions) -> AdmissionDelay? {
        guard let call = calls[ticket] else { return nil }
        var ahead = call.contendersAhead
        if call.stage == .queued {
            let lock = call.awaitedLock.flatMap { locks[$0] }
            // The `shortage` is a queued call that lacks *room*: its znodes would take the session too close to
            // `maximumEphemeralBytes`. While there is one, a single waiter can be enough to keep a call here, so the
            // lock is the cause only if it has more.
            if let lock, shortage == nil || lock.waiters > 1 {
                // Readers and requests for permits also wait for a long queue of contenders that do not block them.
                let isBusy = call.demand.kind == .exclusive || max(ahead, contenders(aheadOf: call)) > 0
                return isBusy ? .contenders(max(1, lock.count)) : .backlog
            }
            // While too many entries are in flight (the window is full), the shortage is the cause only for the call
            // that lacks room.
            if let shortage, window.hasRoom || shortage.place.ticket == ticket {
                let problem = "the timeout expired while the call waited for room, and the first waiting call needs "
                return .noRoom(noRoomFailure(problem + "\(neededBytes) bytes", conditions))
            }
            ahead = max(ahead, contenders(aheadOf: call))
        } else if call.stage == .entering, call.demand.kind == .shared {
            // The calls of a burst arrive before the first of them has found the lock held.
            ahead = max(ahead, contenders(aheadOf: call))
        }
        if ahead > 0 { return .contenders(ahead) }
        let hasBacklog = call.wasQueued || queuedCount > 0
        return hasBacklog ? .backlog : nil
    }

    /// Returns how many admitted calls show that `call` would have to wait for one of its locks.
    func contenders(aheadOf call: Call) -> Int {
        var ahead = 0
        guard !locks.isEmpty else { return 0 }
        call.demand.locks.forEach { id in
            guard let lock = locks[id] else { return }
            ahead = max(ahead, call.demand.kind == .exclusive ? lock.count : max(lock.exclusive, lock.blocked))
        }
        return ahead
    }

    func noRoomFailure(_ problem: String, _ conditions: AdmissionConditions) -> RequestFailure {
        .noRoom(usedBytes: conditions.countedBytes + reservedBytes, limit: limit, problem)
    }

    func permanentFailure(of demand: AdmissionDemand) -> RequestFailure? {
        let held = demand.caller.heldBytes
        guard demand.bytes + held > limit else { return nil }
        let detail =
            "the paths of this call's ephemeral znodes take \(demand.bytes) bytes"
            + (held > 0 ? ", and those of the caller's other locks take \(held)" : "")
            + ", but maximumEphemeralBytes is \(limit); \(ZooKeeperError.Code.ephemeralRemedy)"
        return RequestFailure(.tooManyEphemeralNodes, wasNeverSent: true, detail: detail)
    }

    /// Returns the warning that calls have waited in the client for long. It lists the largest users of
    /// `maximumEphemeralBytes`.
    func warning(_ conditions: AdmissionConditions) -> (message: String, metadata: Logger.Metadata) {
        var usage = ["batch claims and other ephemeral znodes": conditions.countedBytes]
        calls.forEach { _, call in
            // A `queued` call has no znodes yet, and those of a `counted` one are part of `countedBytes`.
            guard call.stage != .queued, call.stage != .counted else { return }
            let role = (call.level > 0 ? "nested " : "") + (call.stage == .settled ? "holders" : "waiters")
            let parent = call.demand.path.parent ?? .root
            usage[role + (parent == .root ? " of \(call.demand.path)" : " under \(parent)"), default: 0] +=
                call.demand.bytes
        }
        let largest = usage.filter { $0.value > 0 }.sorted { $0.value > $1.value }.prefix(3)
        let noCallLacksRoom = shortage == nil
        let message =
            noCallLacksRoom
            ? "lock calls are waiting in the client, because they arrive faster than the servers can handle them"
                + " or their lock can be granted; pass timeouts, and set maximumWaitingCalls"
            : "lock calls are waiting for room, because the next one would take the session too close to "
                + "maximumEphemeralBytes; if its holders are waiting for further locks, acquire those in one call; "
                + "if they are scheduled jobs, limit them with a JobSet; "
                + "otherwise \(ZooKeeperError.Code.ephemeralRemedy)"
        let metadata: Logger.Metadata = [
            "zookeeper.lock.calls": "\(queuedCount)", "zookeeper.ephemeral.needed": "\(neededBytes)",
            "zookeeper.ephemeral.bytes": "\(conditions.countedBytes + reservedBytes)",
            "zookeeper.ephemeral.limit": "\(limit)",
            "zookeeper.ephemeral.holders": "\(largest.map { "\($0): \($1) bytes" }.joined(separator: "; "))",
        ]
        return (message, metadata)
    }
}
