@testable import ZooKeeperLocks

/// Visits every reachable state of a ``SmallWorld``. The search is breadth-first, so it reports a shortest path to any
/// violation.
struct Explorer {
    struct Outcome: Sendable {
        var states = 0
        var transitions = 0
        /// The number of transitions that grant the lock to a contender that did not list the queue.
        var grantsWithoutList = 0
        /// The number of transitions in which a contender shares another contender's watch.
        var watchesJoined = 0
        /// The number of states in which the last head shows a waiter that its predecessor is the head.
        var lastHeadStates = 0
        var depth = 0
        /// Whether all reachable states were visited. `false` if the search stopped early, for example at `limit`.
        var isComplete = false
        /// The violation that was found and the steps that lead to it.
        var violation: (message: String, steps: [SmallWorld.Step])?
    }

    private struct Found: Sendable {
        var fingerprint: UInt64
        var parent: UInt32
        var step: SmallWorld.Step
        var world: SmallWorld
    }

    private struct Batch: Sendable {
        var found: [Found] = []
        var transitions = 0
        var grantsWithoutList = 0
        var watchesJoined = 0
        var lastHeadStates = 0
        var violation: (message: String, parent: UInt32, step: SmallWorld.Step?)?
    }

    /// The fingerprints of the visited states. `parents` and `steps` record how each state was reached.
    private var visited = FingerprintSet()
    private var parents: [UInt32] = []
    private var steps: [SmallWorld.Step] = []

    static func explore(
        _ bounds: SmallWorld.Bounds, rules: InjectedBugs = .none, limit: Int = .max
    ) async -> Outcome {
        await Background.run {
            var explorer = Explorer()
            return explorer.run(SmallWorld(bounds, injectedBugs: rules), limit)
        }
    }

    private mutating func run(_ first: SmallWorld, _ limit: Int) -> Outcome {
        var outcome = Outcome()
        _ = visited.insert(first.fingerprint)
        parents.append(0)
        steps.append(.reap)
        var frontier: [(index: UInt32, world: SmallWorld)] = [(0, first)]
        while !frontier.isEmpty {
            outcome.states = parents.count
            guard parents.count < limit else { return outcome }
            var next: [(index: UInt32, world: SmallWorld)] = []
            // Expand the frontier in slices so that duplicate states do not accumulate for a whole level.
            var start = 0
            while start < frontier.count {
                let end = min(start + 20_000, frontier.count)
                let batches = expand(frontier[start..<end])
                start = end
                for batch in batches {
                    outcome.transitions += batch.transitions
                    outcome.grantsWithoutList += batch.grantsWithoutList
                    outcome.watchesJoined += batch.watchesJoined
                    outcome.lastHeadStates += batch.lastHeadStates
                    if let violation = batch.violation {
                        var path = path(to: violation.parent)
                        if let step = violation.step { path.append(step) }
                        outcome.violation = (violation.message, path)
                        return outcome
                    }
                    for found in batch.found where visited.insert(found.fingerprint) {
                        next.append((UInt32(parents.count), found.world))
                        parents.append(found.parent)
                        steps.append(found.step)
                    }
                }
            }
            frontier = next
            outcome.depth += 1
        }
        outcome.states = parents.count
        outcome.isComplete = true
        return outcome
    }

    private func expand(_ slice: ArraySlice<(index: UInt32, world: SmallWorld)>) -> [Batch] {
        let size = max(1, (slice.count + Background.threads - 1) / Background.threads)
        let parts = stride(from: slice.startIndex, to: slice.endIndex, by: size).map { start in
            (Array(slice[start..<min(start + size, slice.endIndex)]), visited)
        }
        return Background.map(parts) { Self.expand($0, $1) }
    }

    private static func expand(_ part: [(index: UInt32, world: SmallWorld)], _ known: FingerprintSet) -> Batch {
        var batch = Batch()
        for (index, world) in part {
            let steps = world.steps
            if let violation = steps.isEmpty ? world.terminalViolation : world.violationWhenQuiescent(steps) {
                batch.violation = (violation, index, nil)
                return batch
            }
            var usesLastHead = false
            defer { batch.lastHeadStates += usesLastHead ? 1 : 0 }
            for step in steps + world.faults {
                var next = world
                next.take(step)
                batch.transitions += 1
                batch.grantsWithoutList += next.grantsWithoutList - world.grantsWithoutList
                batch.watchesJoined += next.watchesJoined - world.watchesJoined
                usesLastHead = usesLastHead || next.lastHeadDecisions > world.lastHeadDecisions
                if let violation = next.violation {
                    batch.violation = (violation, index, step)
                    return batch
                }
                let fingerprint = next.fingerprint
                guard !known.contains(fingerprint) else { continue }
                batch.found.append(Found(fingerprint: fingerprint, parent: index, step: step, world: next))
            }
        }
        return batch
    }

    private func path(to index: UInt32) -> [SmallWorld.Step] {
        var path: [SmallWorld.Step] = []
        var index = Int(index)
        while index > 0 {
            path.append(steps[index])
            index = Int(parents[index])
        }
        return path.reversed()
    }

    /// Replays the given steps and returns their trace.
    static func trace(_ bounds: SmallWorld.Bounds, _ rules: InjectedBugs, _ path: [SmallWorld.Step]) -> String {
        var world = SmallWorld(bounds, injectedBugs: rules)
        world.trace = []
        for step in path { world.take(step) }
        return (world.trace ?? []).joined(separator: "\n")
    }
}

/// A compact, fast set of fingerprints that uses open addressing with linear probing.
struct FingerprintSet: Sendable {
    private var slots: [UInt64] = Array(repeating: 0, count: 1 << 16)
    private(set) var count = 0

    func contains(_ fingerprint: UInt64) -> Bool {
        let wanted = max(fingerprint, 1)
        let mask = UInt64(slots.count - 1)
        var index = wanted & mask
        while true {
            let slot = slots[Int(index)]
            if slot == wanted { return true }
            if slot == 0 { return false }
            index = (index + 1) & mask
        }
    }

    /// Returns `true` if the fingerprint was not already in the set.
    mutating func insert(_ fingerprint: UInt64) -> Bool {
        if count * 2 > slots.count { grow() }
        let wanted = max(fingerprint, 1)
        let mask = UInt64(slots.count - 1)
        var index = wanted & mask
        while true {
            let slot = slots[Int(index)]
            if slot == wanted { return false }
            if slot == 0 {
                slots[Int(index)] = wanted
                count += 1
                return true
            }
            index = (index + 1) & mask
        }
    }

    private mutating func grow() {
        let old = slots
        slots = Array(repeating: 0, count: old.count * 4)
        count = 0
        for slot in old where slot != 0 { _ = insert(slot) }
    }
}
