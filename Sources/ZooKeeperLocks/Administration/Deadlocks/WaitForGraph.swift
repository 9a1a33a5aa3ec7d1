import ZooKeeper

/// Finds the deadlocks in a set of queues. This is a pure value.
///
/// A cycle alone does not prove a deadlock, because another holder of a semaphore may free enough permits. The graph is
/// therefore reduced first: a contender can finish if it can be granted its lock, and so can every waiter that lists it
/// in ``Owner/holding``. Anything unknown is assumed to finish, so missing data can hide a cycle but never create one.
///
/// The reduction is incremental. Each znode is admitted and removed at most once, however many cycles are broken.
struct WaitForGraph {
    /// A contender. A multi-lock has several znodes, and any other contender has one.
    private struct Vertex {
        /// Its znodes, as indices into `places`.
        var places: [Int] = []
        /// The number of its znodes that are still blocked in their queues.
        var blockedPlaces = 0
        /// The contenders that list this one in their records.
        var nested: [Int] = []
        /// The number of `nested` contenders that are stuck.
        var stuckNested = 0
        /// The contenders that this one lists in its record.
        var enclosing: [Int] = []
        /// The position in `places` before which nothing is blocked.
        var placeCursor = 0
        /// The position in `nested` before which nothing is stuck.
        var nestedCursor = 0
        var hasLeft = false
    }

    /// A znode in its queue.
    private struct Place {
        var entry: QueueEntry
        var vertex: Int
        var queue: Int
        var isAdmitted = false
    }

    /// A range of `places`.
    private struct Queue {
        /// The first place whose contender has not left.
        var head: Int
        /// The first place that is blocked, or `end` if there is none.
        var firstWaiter: Int
        var end: Int
        var occupancy: Occupancy
    }

    /// The combined claims of contenders that hold a lock together.
    private struct Occupancy {
        /// The permit count of the semaphore. If it is unknown, it is assumed to be sufficient.
        let total: Int?
        var claim: Claim?
        var holders = 0

        func admits(_ other: Claim) -> Bool {
            switch (claim, other) {
            case (nil, _), (.read?, .read): true
            case (.permits(let taken)?, .permits(let count)): total.map { taken + count <= $0 } ?? true
            default: false
            }
        }

        mutating func add(_ other: Claim) {
            holders += 1
            guard case .permits(let taken)? = claim, case .permits(let count) = other else {
                claim = other
                return
            }
            claim = .permits(taken + count)
        }

        mutating func remove(_ other: Claim) {
            holders -= 1
            if case .permits(let taken)? = claim, case .permits(let count) = other { claim = .permits(taken - count) }
            if holders == 0 { claim = nil }
        }
    }

    /// The znodes of a multi-lock share both their UUID and their token.
    private struct Identity: Hashable {
        var uuid: Substring
        var token: FencingToken
    }

    private var vertices: [Vertex] = []
    private var places: [Place] = []
    private var queues: [Queue] = []
    /// The contenders that can finish, but have not left their queues yet.
    private var finishing: [Int] = []
    /// The number of znodes and edges visited so far, by which tests measure the cost of a search.
    private(set) var work = 0

    /// Creates the graph, and reduces it by removing every contender that can finish.
    ///
    /// A contender is *nested* in the locks that its task already holds, which *enclose* it. It can finish if it can be
    /// granted its lock, and so can every contender that is nested in it.
    init(_ snapshots: [QueueSnapshot]) {
        var indices: [Identity: Int] = [:]
        // For each holder's UUID, the contenders whose tasks hold that lock, according to their records.
        var nestedByHolder: [Substring: [Int]] = [:]
        for snapshot in snapshots.sorted(by: { $0.path.string < $1.path.string }) {
            let start = places.count
            for entry in snapshot.entries {
                let identity = Identity(uuid: Self.uuid(of: entry.node), token: entry.fencingToken)
                let index = indices[identity] ?? vertices.count
                // All znodes of a multi-lock share one vertex.
                let isNewContender = index == vertices.count
                if isNewContender {
                    indices[identity] = index
                    vertices.append(Vertex())
                    for node in entry.owner?.holding ?? [] {
                        nestedByHolder[Self.uuid(of: node), default: []].append(index)
                    }
                }
                vertices[index].places.append(places.count)
                vertices[index].blockedPlaces += 1
                places.append(Place(entry: entry, vertex: index, queue: queues.count))
            }
            queues.append(
                Queue(head: start, firstWaiter: start, end: places.count, occupancy: Occupancy(total: snapshot.permits))
            )
        }
        for (identity, index) in indices {
            guard let nested = nestedByHolder[identity.uuid] else { continue }
            vertices[index].nested = nested
            vertices[index].stuckNested = nested.count
            for waiter in nested { vertices[waiter].enclosing.append(index) }
        }
        for queue in queues.indices { advance(queue) }
        reduce()
    }

    /// Returns the part of a znode's name that identifies its contender, whatever chroot the path is relative to.
    private static func uuid(of node: NodePath) -> Substring {
        let name = node.name.dropFirst(node.name.hasPrefix("_c_") ? 3 : 0)
        return name.prefix(name.prefix(9).last == "-" ? 36 : 32)
    }

    /// Returns the deadlocks among `snapshots`. A cycle that ends when an earlier one is broken is omitted.
    static func deadlocks(in snapshots: [QueueSnapshot]) -> [Deadlock] {
        CycleSearch(WaitForGraph(snapshots)).deadlocks
    }

    /// Returns the deadlocks among the contenders that are in both reads.
    ///
    /// If `second` began after `first` had finished, all of those contenders existed at one instant between the two.
    static func deadlocks(in first: [QueueSnapshot], confirmedBy second: [QueueSnapshot]) -> [Deadlock] {
        let earlier = Dictionary(first.map { ($0.path, $0) }) { $1 }
        let common = second.compactMap { snapshot -> QueueSnapshot? in
            guard let before = earlier[snapshot.path] else { return nil }
            let tokens = Dictionary(before.entries.map { ($0.node, $0.fencingToken) }) { $1 }
            // A total that has changed counts as unknown, which can hide a cycle but never create one.
            return QueueSnapshot(
                path: snapshot.path, entries: snapshot.entries.filter { tokens[$0.node] == $0.fencingToken },
                permits: before.permits == snapshot.permits ? snapshot.permits : nil)
        }
        return deadlocks(in: common)
    }

    // MARK: Edges

    /// The reason why a waiter is stuck.
    struct Edge {
        var wait: Deadlock.Wait
        /// The vertex of the contender that blocks the waiter.
        var blocker: Int
        /// The stuck waiter that keeps the blocker from finishing. This is the blocker itself if it is waiting too.
        var next: Int
    }

    var vertexIndices: Range<Int> { vertices.indices }

    /// Returns whether the contender waits for a lock that it cannot be granted.
    func isStuck(_ vertex: Int) -> Bool { !vertices[vertex].hasLeft && vertices[vertex].blockedPlaces > 0 }

    /// Returns the edge from a stuck waiter to the contender nearest to the head that blocks it, or `nil` if `vertex`
    /// is not stuck. This skips the waiters in between, which are only delayed by the cycle.
    ///
    /// A waiter is stuck if it cannot be granted its lock even after all contenders that can finish have left.
    mutating func edge(from vertex: Int) -> Edge? {
        work += 1
        guard isStuck(vertex) else { return nil }
        let waiter = firstBlockedPlace(of: vertex)
        let queue = queues[waiter.queue]
        // A waiter that could share the lock with its holders is blocked only by the first waiter, which it cannot pass.
        let fitsWithHolders = queue.occupancy.admits(waiter.entry.claim)
        let blocker = places[fitsWithHolders ? queue.firstWaiter : queue.head]
        // The blocker cannot finish because it is stuck too, or because its body waits for another lock and is stuck
        // there.
        let next = isStuck(blocker.vertex) ? blocker.vertex : firstStuckWaiter(inside: blocker.vertex)
        return Edge(
            wait: Deadlock.Wait(waiter: waiter.entry, blocker: blocker.entry), blocker: blocker.vertex, next: next)
    }

    private mutating func firstBlockedPlace(of waiter: Int) -> Place {
        while true {
            work += 1
            let place = places[vertices[waiter].places[vertices[waiter].placeCursor]]
            guard place.isAdmitted else { return place }
            vertices[waiter].placeCursor += 1
        }
    }

    /// Every holder in the reduced graph has such a waiter, because it would otherwise have left.
    private mutating func firstStuckWaiter(inside holder: Int) -> Int {
        while true {
            work += 1
            let waiter = vertices[holder].nested[vertices[holder].nestedCursor]
            if isStuck(waiter) { return waiter }
            vertices[holder].nestedCursor += 1
        }
    }

    // MARK: Reduction

    /// Removes a holder as breaking its lock would, and then every contender that can finish as a result.
    mutating func `break`(_ holder: Int) {
        // Breaking a lock cancels its body, which ends the waits inside it.
        finishing += [holder] + vertices[holder].nested.filter(isStuck)
        reduce()
    }

    /// Removes the contenders in `finishing` from their queues, and then every contender that can finish as a result.
    private mutating func reduce() {
        while !finishing.isEmpty {
            // Breaking a lock cancels the waits in its body, so a round can contain waiters that are still stuck. A
            // queue must not admit those, so all contenders of a round leave before any queue advances.
            let round = finishing
            finishing = []
            var changed: [Int] = []
            for vertex in round where !vertices[vertex].hasLeft {
                if isStuck(vertex) { endWait(of: vertex) }
                vertices[vertex].hasLeft = true
                for index in vertices[vertex].places {
                    let place = places[index]
                    if place.isAdmitted { queues[place.queue].occupancy.remove(place.entry.claim) }
                    changed.append(place.queue)
                }
            }
            for queue in changed { advance(queue) }
        }
    }

    /// Admits the contenders of one queue up to its first blocked one, and moves its head past those that have left.
    ///
    /// Each step adds to `work`, by which tests measure the cost of a search.
    private mutating func advance(_ index: Int) {
        work += 1
        var queue = queues[index]
        while queue.firstWaiter < queue.end {
            work += 1
            let place = places[queue.firstWaiter]
            if !vertices[place.vertex].hasLeft {
                guard queue.occupancy.admits(place.entry.claim) else { break }
                queue.occupancy.add(place.entry.claim)
                places[queue.firstWaiter].isAdmitted = true
                vertices[place.vertex].blockedPlaces -= 1
                if !isStuck(place.vertex) { endWait(of: place.vertex) }
                finishIfPossible(place.vertex)
            }
            queue.firstWaiter += 1
        }
        while queue.head < queue.end, vertices[places[queue.head].vertex].hasLeft {
            work += 1
            queue.head += 1
        }
        queues[index] = queue
    }

    private mutating func endWait(of waiter: Int) {
        for holder in vertices[waiter].enclosing {
            vertices[holder].stuckNested -= 1
            finishIfPossible(holder)
        }
    }

    private mutating func finishIfPossible(_ vertex: Int) {
        work += 1
        if vertices[vertex].blockedPlaces == 0, vertices[vertex].stuckNested == 0 { finishing.append(vertex) }
    }
}
