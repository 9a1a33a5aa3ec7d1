/// A FIFO queue of waiters that also supports removal from the middle. Appending a waiter and removing the first one
/// take amortized constant time. Removing any other waiter takes time proportional to the number of waiters ahead of
/// it, because they are counted.
struct WaiterQueue<Waiter: Sendable>: Sendable {
    private struct Slot: Sendable {
        var ticket: UInt64
        /// `nil` if the waiter has been removed.
        var waiter: Waiter?
    }

    /// Storage up to this size is not worth shrinking.
    private static var smallSlotCount: Int { 64 }

    /// Sorted by ticket. The slots before `head` are no longer in use.
    private var slots: [Slot] = []
    private var head = 0
    private var nextTicket: UInt64 = 0
    private(set) var count = 0

    var isEmpty: Bool { count == 0 }

    /// The number of slots in storage, including those of removed waiters.
    var slotCount: Int { slots.count }

    /// Adds a waiter at the end.
    ///
    /// - Returns: The ticket to pass to ``remove(_:)``.
    @discardableResult
    mutating func append(_ waiter: Waiter) -> UInt64 {
        defer { nextTicket += 1 }
        slots.append(Slot(ticket: nextTicket, waiter: waiter))
        count += 1
        return nextTicket
    }

    mutating func popFirst() -> Waiter? {
        while head < slots.count {
            let waiter = slots[head].waiter
            slots[head].waiter = nil
            head += 1
            guard let waiter else { continue }
            count -= 1
            compact()
            return waiter
        }
        compact()
        return nil
    }

    /// Removes the waiter with the given ticket.
    ///
    /// - Returns: The waiter and the number of waiters that were ahead of it, or `nil` if it has already been dequeued
    ///   or removed.
    mutating func remove(_ ticket: UInt64) -> (waiter: Waiter, ahead: Int)? {
        guard let index = index(of: ticket), let waiter = slots[index].waiter else { return nil }
        slots[index].waiter = nil
        count -= 1
        let ahead = slots[head..<index].reduce(into: 0) { if $1.waiter != nil { $0 += 1 } }
        while head < slots.count, slots[head].waiter == nil { head += 1 }
        // Compact the storage, which would otherwise keep growing while one task holds the lock and others stop
        // waiting.
        if slots.count > Self.smallSlotCount, slots.count > 2 * count {
            slots.removeAll { $0.waiter == nil }
            head = 0
        }
        return (waiter, ahead)
    }

    mutating func removeAll() -> [Waiter] {
        let waiters = waiting
        slots = []
        head = 0
        count = 0
        return waiters
    }

    /// The waiters, in order.
    var waiting: [Waiter] { slots[head...].compactMap(\.waiter) }

    private func index(of ticket: UInt64) -> Int? {
        var low = head
        var high = slots.count
        while low < high {
            let middle = (low + high) / 2
            if slots[middle].ticket < ticket { low = middle + 1 } else { high = middle }
        }
        return low < slots.count && slots[low].ticket == ticket ? low : nil
    }

    private mutating func compact() {
        if head == slots.count {
            slots.removeAll(keepingCapacity: slots.count <= Self.smallSlotCount)
            head = 0
        } else if head > Self.smallSlotCount, head > slots.count / 2 {
            slots.removeFirst(head)
            head = 0
        }
    }
}
