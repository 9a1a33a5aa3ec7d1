/// A min-heap whose elements are never searched for. One that has become stale is dropped when it is encountered.
struct LazyHeap<Element: Comparable & Sendable>: Sendable {
    private var elements: [Element] = []
    private var compactionCount = 64

    mutating func insert(_ element: Element) {
        var index = elements.count
        elements.append(element)
        while index > 0, element < elements[(index - 1) / 2] {
            elements.swapAt(index, (index - 1) / 2)
            index = (index - 1) / 2
        }
    }

    /// Returns the least element that is current, and drops the stale ones ahead of it.
    mutating func first(isCurrent: (Element) -> Bool) -> Element? {
        // Stale elements would otherwise accumulate behind a first one that stays. A sorted array is a valid heap.
        if elements.count >= compactionCount {
            elements = elements.filter(isCurrent).sorted()
            compactionCount = max(64, 2 * elements.count)
        }
        while let first = elements.first, !isCurrent(first) { removeFirst() }
        return elements.first
    }

    /// Replaces the root with the last element, which then sinks until neither child is less than it.
    private mutating func removeFirst() {
        let last = elements.removeLast()
        elements.withUnsafeMutableBufferPointer { heap in
            var index = 0
            while 2 * index + 1 < heap.count {
                var child = 2 * index + 1
                if child + 1 < heap.count, heap[child + 1] < heap[child] { child += 1 }
                guard heap[child] < last else { break }
                heap[index] = heap[child]
                index = child
            }
            if !heap.isEmpty { heap[index] = last }
        }
    }
}
