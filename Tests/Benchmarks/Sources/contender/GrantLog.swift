import Synchronization
import ZooKeeperLocks

/// Records which contender was granted the lock, in what order, and how long after the previous release.
final class GrantLog: Sendable {
    private struct State {
        var isHeld = false
        var releasedAt: ContinuousClock.Instant?
        var begun = 0
        var response = Response(grants: 0, overlaps: 0, outOfOrder: 0, longestWaitNs: 0)
        var times: [Int64] = []
        var byContender: [Int]
        var lastToken: FencingToken?
    }

    private let state: Mutex<State>

    init(contenders: Int) {
        state = Mutex(State(byContender: Array(repeating: 0, count: contenders)))
    }

    /// Returns `true` for the first `limit` calls, counted across all contenders.
    func mayBegin(limit: Int) -> Bool {
        state.withLock { state in
            state.begun += 1
            return state.begun <= limit
        }
    }

    /// - Parameter turn: The contender's position in the queue, if known.
    func granted(_ token: FencingToken, to contender: Int, turn: Int? = nil, enteredAt: ContinuousClock.Instant) {
        let now = ContinuousClock.now
        state.withLock { state in
            if state.isHeld { state.response.overlaps? += 1 }
            let isInTurn = turn.map { $0 == state.response.grants } ?? true
            // The token is the zxid that created the znode, so an earlier request has a smaller token.
            if !isInTurn || state.lastToken.map({ $0 >= token }) ?? false { state.response.outOfOrder? += 1 }
            state.isHeld = true
            state.lastToken = token
            state.response.grants? += 1
            state.byContender[contender] += 1
            let wait = (now - enteredAt).nanoseconds
            state.response.longestWaitNs = max(state.response.longestWaitNs ?? 0, wait)
            if let released = state.releasedAt { state.times.append((now - released).nanoseconds) }
        }
    }

    func recordRelease() {
        state.withLock { state in
            state.isHeld = false
            state.releasedAt = .now
        }
    }

    func response(elapsed: Duration) -> Response {
        state.withLock { state in
            var response = state.response
            response.elapsedNs = elapsed.nanoseconds
            response.timesNs = state.times
            response.fewest = state.byContender.min()
            response.most = state.byContender.max()
            return response
        }
    }
}
