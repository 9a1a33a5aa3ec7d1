/// A queue that can also insert at its front. Every operation takes amortized constant time.
struct TwoStackQueue<Element> {
    /// The first elements, in reverse order.
    private var front: [Element] = []
    private var back: [Element] = []

    mutating func append(_ element: Element) { back.append(element) }
    mutating func prepend(_ element: Element) { front.append(element) }

    /// Removes the first element. If there is none, frees the storage, of which thousands of idle queues would waste much.
    mutating func popFirst() -> Element? {
        if front.isEmpty {
            guard !back.isEmpty else {
                self = TwoStackQueue()
                return nil
            }
            swap(&front, &back)
            front.reverse()
        }
        return front.popLast()
    }
}

extension TwoStackQueue: Sendable where Element: Sendable {}
