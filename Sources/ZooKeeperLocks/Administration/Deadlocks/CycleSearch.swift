/// Finds the cycles of a ``WaitForGraph`` one at a time, and breaks each before it looks for the next. This is a pure
/// value.
struct CycleSearch {
    private(set) var graph: WaitForGraph
    private(set) var deadlocks: [Deadlock] = []
    /// The waiters that lead to a cycle without a holder, which no break can end.
    private var deadEnds: Set<Int> = []

    /// Runs the search.
    init(_ graph: WaitForGraph) {
        self.graph = graph
        var known: Int
        // A dead end is a waiter that leads to a cycle without a holder. Breaking a holder elsewhere can make it lead to
        // another cycle, so search again after a round that has found both a deadlock and a dead end.
        repeat {
            known = deadlocks.count
            deadEnds = []
            for start in graph.vertexIndices { breakCycles(reachableFrom: start) }
        } while deadlocks.count > known && !deadEnds.isEmpty
    }

    /// A path through the graph that visits each waiter at most once.
    private struct Walk {
        private(set) var waiters: [Int] = []
        private(set) var positions: [Int: Int] = [:]

        mutating func append(_ waiter: Int) {
            positions[waiter] = waiters.count
            waiters.append(waiter)
        }

        mutating func shorten(to count: Int) {
            while waiters.count > count { positions[waiters.removeLast()] = nil }
        }
    }

    /// Follows the waits from `start`, and breaks a holder in each cycle that it finds.
    ///
    /// Every stuck waiter leads to another one, so a walk ends in a cycle. After a break, the walk resumes where that
    /// cycle began, because a long chain of waiters can lead to many cycles. If a cycle has no holder to break, all
    /// waiters of the walk become dead ends.
    private mutating func breakCycles(reachableFrom start: Int) {
        guard graph.isStuck(start), !deadEnds.contains(start) else { return }
        var walk = Walk()
        walk.append(start)
        while let current = walk.waiters.last {
            guard let next = graph.edge(from: current)?.next else {
                // A break has freed this waiter, so step back.
                walk.shorten(to: walk.waiters.count - 1)
                continue
            }
            guard !deadEnds.contains(next) else { break }
            guard let cycleStart = walk.positions[next] else {
                walk.append(next)
                continue
            }
            let edges = currentEdges(along: walk.waiters[cycleStart...])
            let isIntact = cycleStart + edges.count == walk.waiters.count
            guard isIntact else {
                // An earlier break has changed one of the edges, so resume at that edge's waiter.
                walk.shorten(to: cycleStart + edges.count + 1)
                continue
            }
            let isBroken = breakCycle(edges)
            guard isBroken else { break }
            walk.shorten(to: cycleStart + 1)
        }
        deadEnds.formUnion(walk.waiters)
    }

    /// Returns the edges of `cycle`, up to the first one that a break has changed since the walk followed it.
    private mutating func currentEdges(along cycle: ArraySlice<Int>) -> [WaitForGraph.Edge] {
        var edges: [WaitForGraph.Edge] = []
        for index in cycle.indices {
            let next = cycle[index + 1 < cycle.endIndex ? index + 1 : cycle.startIndex]
            guard let edge = graph.edge(from: cycle[index]), edge.next == next else { break }
            edges.append(edge)
        }
        return edges
    }

    /// Records the cycle, and removes its victim from the graph as breaking that lock would. The victim is the holder
    /// that requested its lock last. Returns `false` if the cycle contains no holder.
    private mutating func breakCycle(_ edges: [WaitForGraph.Edge]) -> Bool {
        // Breaking a waiter would not help, because it rejoins the queue.
        let holders = edges.filter { !graph.isStuck($0.blocker) }
        guard let victim = holders.max(by: { $0.wait.blocker.fencingToken < $1.wait.blocker.fencingToken }) else {
            return false
        }
        deadlocks.append(Deadlock(waits: edges.map(\.wait), victim: victim.wait.blocker))
        graph.break(victim.blocker)
        return true
    }
}
