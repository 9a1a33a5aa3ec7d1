/// A min-heap whose elements are never searched for. One that has become stale is dropped when it is encountered.
struct LazyHeap<Element: Comparable & Sendable>: Sendable {
    private var elements: [Element] = []
    private var compactionCount = 64

    mutating func insert(_ element: Element, isCurrent: (Element) -> Bool) {
        // Stale elements would otherwise accumulate behind a first one that stays. A sorted array is a valid heap.
        if elements.count >= compactionCount {
            elements = elements.filter(isCurrent).sorted()
            compactionCount = max(64, 2 * elements.count)
        }
        var index = elements.count
        elements.append(element)
        while index > 0, element < elements[(index - 1) / 2] {
            elements.swapAt(index, (index - 1) / 2)
            index = (index - 1) / 2
        }
    }

    /// Returns the least element that is current, and drops the stale ones ahead of it.
    mutating func first(isCurrent: (Element) -> Bool) -> Element? {
        while let first = elements.first, !isCurrent(first) {
            elements.swapAt(0, elements.count - 1)
            elements.removeLast()
            var index = 0
            while case var child = 2 * index + 1, child < elements.count {
                if child + 1 < elements.count, elements[child + 1] < elements[child] { child += 1 }
                guard elements[child] < elements[index] else { break }
                elements.swapAt(index, child)
                index = child
            }
        }
        return elements.first
    }
}
