import Foundation
import Locking
import ZooKeeper
import ZooKeeperLocks

/// A time that only the test advances, with a clock for each instance of a job.
final class ManualTime: Sendable {
    struct Clock: JobClock {
        fileprivate let time: ManualTime
        fileprivate let offset: TimeInterval

        var now: Date { time.state.withLock(\.now) + offset }
        func sleep(until date: Date) async throws { try await time.sleep(until: date - offset) }
    }

    private struct State {
        var now: Date
        var sleepers: [(deadline: Date, wakeUp: Promise<Void>)] = []
        var change = Promise<Void>()
    }

    private let state: Locked<State>

    init(_ seconds: TimeInterval) { state = Locked(State(now: Date(timeIntervalSince1970: seconds))) }

    func clock(offset: TimeInterval = 0) -> Clock { Clock(time: self, offset: offset) }

    /// Advances to `end` from one deadline to the next, each time after `count` tasks have gone to sleep.
    func advance(to end: Date, sleepers count: Int) async {
        while !Task.isCancelled {
            let (change, isDone) = state.withLock { state -> (Promise<Void>?, Bool) in
                guard state.sleepers.count == count else { return (state.change, false) }
                guard let next = state.sleepers.map(\.deadline).min(), next <= end else {
                    state.now = end
                    return (nil, true)
                }
                state.now = next
                for sleeper in state.sleepers where sleeper.deadline <= next { sleeper.wakeUp.resolve(()) }
                state.sleepers.removeAll { $0.deadline <= next }
                return (nil, false)
            }
            if isDone { return }
            _ = await change?.valueUnlessCancelled()
        }
    }

    private func sleep(until deadline: Date) async throws {
        let wakeUp = Promise<Void>()
        state.withLock { state in
            guard deadline > state.now else { return _ = wakeUp.resolve(()) }
            state.sleepers.append((deadline, wakeUp))
            state.change.resolve(())
            state.change = Promise()
        }
        guard await wakeUp.valueUnlessCancelled() == nil else { return }
        state.withLock { $0.sleepers.removeAll { $0.wakeUp === wakeUp } }
        throw CancellationError()
    }
}
