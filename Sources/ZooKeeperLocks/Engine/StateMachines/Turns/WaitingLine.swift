/// The waiters, in the order in which they came. Any of them may leave, even from the middle. Adding a waiter and
/// taking the first one need constant time on average. Leaving takes longer the more waiters are ahead, since they are
/// counted.
struct WaitingLine<Waiter: Sendable>: Sendable {
    private struct Place: Sendable {
        var ticket: UInt64
        /// `nil` if the waiter is gone.
        var waiter: Waiter?
    }

    /// Sorted by ticket. The places before `head` are done with.
    private var places: [Place] = []
    private var head = 0
    private var nextTicket: UInt64 = 0
    private(set) var count = 0

    var isEmpty: Bool { count == 0 }

    /// The number of places that are kept, also for those who have left.
    var room: Int { places.count }

    /// Adds a waiter at the end.
    ///
    /// - Returns: The ticket to leave with.
    @discardableResult
    mutating func append(_ waiter: Waiter) -> UInt64 {
        defer { nextTicket += 1 }
        places.append(Place(ticket: nextTicket, waiter: waiter))
        count += 1
        return nextTicket
    }

    mutating func popFirst() -> Waiter? {
        while head < places.count {
            let waiter = places[head].waiter
            places[head].waiter = nil
            head += 1
            guard let waiter else { continue }
            count -= 1
            makeRoom()
            return waiter
        }
        makeRoom()
        return nil
    }

    /// Removes a waiter that leaves.
    ///
    /// - Returns: The waiter, and how many were ahead of it; `nil` if its turn had come, or if it had left before.
    mutating func remove(_ ticket: UInt64) -> (waiter: Waiter, ahead: Int)? {
        guard let index = index(of: ticket), let waiter = places[index].waiter else { return nil }
        places[index].waiter = nil
        count -= 1
        let ahead = places[head..<index].reduce(into: 0) { if $1.waiter != nil { $0 += 1 } }
        // Otherwise the line would grow for as long as somebody holds and others give up.
        if places.count > 64, places.count > 2 * count {
            places.removeAll { $0.waiter == nil }
            head = 0
        }
        return (waiter, ahead)
    }

    mutating func removeAll() -> [Waiter] {
        let waiters = waiting
        (places, head, count) = ([], 0, 0)
        return waiters
    }

    /// The waiters, in order.
    var waiting: [Waiter] { places[head...].compactMap(\.waiter) }

    private func index(of ticket: UInt64) -> Int? {
        var (low, high) = (head, places.count)
        while low < high {
            let middle = (low + high) / 2
            if places[middle].ticket < ticket { low = middle + 1 } else { high = middle }
        }
        return low < places.count && places[low].ticket == ticket ? low : nil
    }

    private mutating func makeRoom() {
        if head == places.count {
            places.removeAll(keepingCapacity: places.count <= 64)
            head = 0
        } else if head > 64, head > places.count / 2 {
            places.removeFirst(head)
            head = 0
        }
    }
}
