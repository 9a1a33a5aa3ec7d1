import Synchronization

/// What the parent process records during a run: faults, server delays, kills, finished workers and clock readings.
final class Record: Sendable {
    private struct State {
        var faults = 0
        var injections: [AvailabilityEvidence.Injection] = []
        var serverDelays: [Int: [Range<Duration>]] = [:]
        var kills: [Int: [ContinuousClock.Instant]] = [:]
        var finished: Set<Int> = []
        var clock = WallClock()
    }

    private let state = Mutex(State())

    func countFault() { state.withLock { $0.faults += 1 } }

    func add(_ injection: AvailabilityEvidence.Injection) { state.withLock { $0.injections.append(injection) } }

    func add(_ delays: [Range<Duration>], of server: Int) { state.withLock { $0.serverDelays[server] = delays } }

    /// Records that a worker is about to be killed. Workers are numbered from 1.
    func kill(_ worker: Int) { state.withLock { $0.kills[worker, default: []].append(.now) } }

    /// Records that a worker finished normally.
    ///
    /// - Returns: The number of workers that have finished.
    func finish(_ worker: Int) -> Int {
        state.withLock {
            $0.finished.insert(worker)
            return $0.finished.count
        }
    }

    func readClocks() { state.withLock { $0.clock.read() } }

    var injections: [AvailabilityEvidence.Injection] { state.withLock(\.injections) }
    var serverDelays: [Int: [Range<Duration>]] { state.withLock(\.serverDelays) }
    var faults: Int { state.withLock(\.faults) }
    var kills: [Int: [ContinuousClock.Instant]] { state.withLock(\.kills) }
    var finished: Set<Int> { state.withLock(\.finished) }
    var clock: WallClock { state.withLock(\.clock) }
}
