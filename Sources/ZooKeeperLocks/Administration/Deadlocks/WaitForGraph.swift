import ZooKeeper

/// Finds the deadlocks in a set of queues. This is a pure value.
///
/// A cycle alone does not prove a deadlock, because another holder of a semaphore may free enough permits. The graph is
/// therefore reduced first: a contender can finish if it can be granted its lock, and so can every waiter that lists it
/// in ``Owner/holding``. Anything unknown is assumed to finish, so missing data can hide a cycle but never create one.
struct WaitForGraph {
    /// A contender. A multi-lock has several znodes, and any other contender has one.
    private struct Vertex {
        /// The number of its znodes that are still blocked in their queues.
        var blockedNodes = 0
        /// The contenders that list this one in their records.
        var nested: [Int] = []
        var hasLeft = false
    }

    private struct Place {
        var entry: QueueEntry
        var vertex: Int
        var isAdmitted = false
    }

    private struct Queue {
        var places: ArraySlice<Place>
        var permits: Int?
    }

    /// The combined claims of contenders that hold a lock together.
    private struct Occupancy {
        private var claim: Claim?

        /// - Parameter total: The permit count of the semaphore. If it is unknown, it is assumed to be sufficient.
        func admits(_ other: Claim, of total: Int?) -> Bool {
            switch (claim, other) {
            case (nil, _), (.read?, .read): true
            case (.permits(let taken)?, .permits(let count)): total.map { taken + count <= $0 } ?? true
            default: false
            }
        }

        mutating func add(_ other: Claim) {
            guard case .permits(let taken)? = claim, case .permits(let count) = other else { return claim = other }
            claim = .permits(taken + count)
        }
    }

    /// The znodes of a multi-lock share both their UUID and their token.
    private struct Identity: Hashable {
        var uuid: Substring
        var token: FencingToken
    }

    private var vertices: [Vertex] = []
    private var queues: [Queue] = []

    private init(_ snapshots: [QueueSnapshot]) {
        var indices: [Identity: Int] = [:]
        var listers: [Substring: [Int]] = [:]
        for snapshot in snapshots.sorted(by: { $0.path.string < $1.path.string }) {
            var places: [Place] = []
            for entry in snapshot.entries {
                let identity = Identity(uuid: Self.uuid(of: entry.node), token: entry.fencingToken)
                let index = indices[identity] ?? vertices.count
                if index == vertices.count {
                    indices[identity] = index
                    vertices.append(Vertex())
                    for node in entry.owner?.holding ?? [] { listers[Self.uuid(of: node), default: []].append(index) }
                }
                vertices[index].blockedNodes += 1
                places.append(Place(entry: entry, vertex: index))
            }
            queues.append(Queue(places: places[...], permits: snapshot.permits))
        }
        for (identity, index) in indices { vertices[index].nested = listers[identity.uuid] ?? [] }
    }

    /// Returns the part of a znode's name that identifies its contender, whatever chroot the path is relative to.
    private static func uuid(of node: NodePath) -> Substring {
        let name = node.name.dropFirst(node.name.hasPrefix("_c_") ? 3 : 0)
        return name.prefix(name.prefix(9).last == "-" ? 36 : 32)
    }

    /// Returns the deadlocks among `snapshots`. A cycle that ends when an earlier one is broken is omitted.
    static func deadlocks(in snapshots: [QueueSnapshot]) -> [Deadlock] {
        var graph = WaitForGraph(snapshots)
        var deadlocks: [Deadlock] = []
        while true {
            graph.reduce()
            guard let (deadlock, victim) = graph.cycle() else { return deadlocks }
            deadlocks.append(deadlock)
            // Breaking a lock cancels its body, which ends the waits inside it.
            for index in [victim] + graph.stuckWaiters(inside: victim) { graph.vertices[index].hasLeft = true }
        }
    }

    /// Returns the deadlocks among the contenders that are in both reads.
    ///
    /// If `second` began after `first` had finished, all of those contenders existed at one instant between the two.
    static func deadlocks(in first: [QueueSnapshot], confirmedBy second: [QueueSnapshot]) -> [Deadlock] {
        let earlier = Dictionary(first.map { ($0.path, $0) }) { $1 }
        let common = second.compactMap { snapshot -> QueueSnapshot? in
            guard let before = earlier[snapshot.path] else { return nil }
            let tokens = Dictionary(before.entries.map { ($0.node, $0.fencingToken) }) { $1 }
            return QueueSnapshot(
                path: snapshot.path, entries: snapshot.entries.filter { tokens[$0.node] == $0.fencingToken },
                permits: before.permits == snapshot.permits ? snapshot.permits : nil)
        }
        return deadlocks(in: common)
    }

    // MARK: Reduction

    private func stuckWaiters(inside holder: Int) -> [Int] {
        vertices[holder].nested.filter { !vertices[$0].hasLeft && vertices[$0].blockedNodes > 0 }
    }

    /// Removes every contender that can finish.
    private mutating func reduce() {
        var hasChanged = true
        while hasChanged {
            hasChanged = false
            for index in queues.indices where advance(index) { hasChanged = true }
            queues.removeAll { $0.places.isEmpty }
        }
    }

    /// Serves one queue up to its first blocked contender, and returns whether any contender made progress.
    private mutating func advance(_ queue: Int) -> Bool {
        var occupancy = Occupancy()
        var hasChanged = false
        for position in queues[queue].places.indices {
            let place = queues[queue].places[position]
            if vertices[place.vertex].hasLeft { continue }
            guard occupancy.admits(place.entry.claim, of: queues[queue].permits) else { break }
            if !place.isAdmitted {
                queues[queue].places[position].isAdmitted = true
                vertices[place.vertex].blockedNodes -= 1
                hasChanged = true
            }
            if vertices[place.vertex].blockedNodes == 0, stuckWaiters(inside: place.vertex).isEmpty {
                vertices[place.vertex].hasLeft = true
                hasChanged = true
            } else {
                occupancy.add(place.entry.claim)
            }
        }
        while let head = queues[queue].places.first, vertices[head.vertex].hasLeft {
            queues[queue].places.removeFirst()
        }
        return hasChanged
    }

    // MARK: Cycles

    /// Returns, for each stuck waiter, its place and that of the contender nearest to the head that blocks it. This
    /// skips the waiters in between, which are only delayed by the cycle.
    private func blockers() -> [Int: (waiter: Place, blocker: Place)] {
        var blockers: [Int: (waiter: Place, blocker: Place)] = [:]
        for queue in queues {
            let places = queue.places.filter { !vertices[$0.vertex].hasLeft }
            guard let firstWaiter = places.firstIndex(where: { !$0.isAdmitted }) else { continue }
            var occupancy = Occupancy()
            for place in places[..<firstWaiter] { occupancy.add(place.entry.claim) }
            for place in places[firstWaiter...] where blockers[place.vertex] == nil {
                let fitsWithHolders = occupancy.admits(place.entry.claim, of: queue.permits)
                blockers[place.vertex] = (place, places[fitsWithHolders ? firstWaiter : 0])
            }
        }
        return blockers
    }

    /// Returns one cycle of the reduced graph and the vertex of its victim, or `nil` if no contender is stuck.
    private func cycle() -> (Deadlock, victim: Int)? {
        let blockers = blockers()
        var visited: Set<Int> = []
        for start in blockers.keys.sorted() {
            // Every stuck waiter leads to another one, so the walk ends in a cycle.
            var walk: [Int] = []
            var next: Int? = start
            while let current = next, visited.insert(current).inserted, let blocker = blockers[current]?.blocker {
                walk.append(current)
                next = blockers[blocker.vertex] != nil ? blocker.vertex : stuckWaiters(inside: blocker.vertex).first
            }
            let steps = walk.drop { $0 != next }.compactMap { blockers[$0] }
            // Breaking a waiter would not help, because it rejoins the queue.
            let holders = steps.map(\.blocker).filter { blockers[$0.vertex] == nil }
            guard let victim = holders.max(by: { $0.entry.fencingToken < $1.entry.fencingToken }) else { continue }
            let waits = steps.map { Deadlock.Wait(waiter: $0.waiter.entry, blocker: $0.blocker.entry) }
            return (Deadlock(waits: waits, victim: victim.entry), victim.vertex)
        }
        return nil
    }
}
