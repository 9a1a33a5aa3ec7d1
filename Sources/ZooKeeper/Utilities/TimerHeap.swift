/// A min-heap of values ordered by the instant at which they are due.
struct TimerHeap<Value> {
    /// The number is needed because a caller can keep a key until the slot's generation repeats.
    struct Key: Hashable, Sendable {
        fileprivate let slot: UInt64
        fileprivate let number: UInt32
    }

    private struct Entry {
        /// Attoseconds since ``Uptime/origin``, because comparing two durations is a call into the standard library.
        var due: Int128
        /// Orders the entries that are due at the same instant.
        var number: UInt64
        var slot: UInt64

        func precedes(_ other: Entry) -> Bool {
            due < other.due || (due == other.due && number < other.number)
        }
    }

    private var heap: [Entry] = []
    /// A heap entry with no value here was cancelled, and is discarded when it reaches the top.
    private var values = SlotArray<(value: Value, number: UInt32)>()
    private var nextNumber: UInt64 = 0

    init() {}

    var count: Int { values.count }
    /// The number of entries, including cancelled ones.
    var capacityInUse: Int { heap.count }

    mutating func insert(_ value: Value, due: Uptime) -> Key {
        let number = UInt32(truncatingIfNeeded: nextNumber)
        let slot = values.insert((value, number))
        heap.append(Entry(due: (due - .origin).attoseconds, number: nextNumber, slot: slot))
        nextNumber += 1
        siftUp(heap.count - 1)
        return Key(slot: slot, number: number)
    }

    @discardableResult
    mutating func remove(_ key: Key) -> Value? {
        // If the timer has already fired or been removed, another one may be using its slot. The slot's generation
        // normally shows that, but it repeats after 2^24 uses, so compare the number too.
        let value: Value?
        if values[key.slot]?.number == key.number {
            value = values.remove(key.slot)?.value
        } else {
            value = nil
        }
        // Most timers are cancelled, because most acquisitions do not time out. Compact the heap so that their entries
        // do not accumulate.
        if heap.count > 64, heap.count > 2 * values.count {
            heap.removeAll { values.index(of: $0.slot) == nil }
            for index in stride(from: heap.count / 2 - 1, through: 0, by: -1) { siftDown(index) }
        }
        return value
    }

    /// The instant at which the earliest value is due.
    var earliest: Uptime? {
        mutating get {
            while let top = heap.first, values.index(of: top.slot) == nil { removeTop() }
            return heap.first.map { .origin + Duration(attoseconds: $0.due) }
        }
    }

    /// Removes and returns the earliest value if it is due at `now`.
    mutating func popDue(at now: Uptime) -> Value? {
        guard let earliest, earliest <= now else { return nil }
        let slot = heap[0].slot
        removeTop()
        return values.remove(slot)?.value
    }

    private mutating func removeTop() {
        heap.swapAt(0, heap.count - 1)
        heap.removeLast()
        siftDown(0)
    }

    private mutating func siftUp(_ start: Int) {
        var index = start
        while index > 0, heap[index].precedes(heap[(index - 1) / 2]) {
            heap.swapAt(index, (index - 1) / 2)
            index = (index - 1) / 2
        }
    }

    private mutating func siftDown(_ start: Int) {
        heap.withUnsafeMutableBufferPointer { heap in
            var index = start
            while case var child = 2 * index + 1, child < heap.count {
                if child + 1 < heap.count, heap[child + 1].precedes(heap[child]) { child += 1 }
                guard heap[child].precedes(heap[index]) else { return }
                heap.swapAt(index, child)
                index = child
            }
        }
    }
}
