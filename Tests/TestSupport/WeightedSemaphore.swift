import ZooKeeper
import _ZooKeeperMutex

/// A weighted FIFO semaphore. A waiter that needs more permits than are free also blocks all waiters behind it.
final class WeightedSemaphore: Sendable {
    let permits: Int
    private let state: Locked<(free: Int, waiting: [(weight: Int, turn: Promise<Void>)])>

    init(permits: Int) {
        self.permits = permits
        state = Locked((permits, []))
    }

    func acquire(_ weight: Int) async {
        let turn = Promise<Void>()
        let isFree = state.withLock { state in
            guard state.waiting.isEmpty, state.free >= weight else {
                state.waiting.append((weight, turn))
                return false
            }
            state.free -= weight
            return true
        }
        if !isFree { await turn.value() }
    }

    func release(_ weight: Int) {
        let next = state.withLock { state in
            state.free += weight
            var next: [Promise<Void>] = []
            while let first = state.waiting.first, state.free >= first.weight {
                state.free -= first.weight
                next.append(state.waiting.removeFirst().turn)
            }
            return next
        }
        for turn in next { turn.resolve(()) }
    }
}
