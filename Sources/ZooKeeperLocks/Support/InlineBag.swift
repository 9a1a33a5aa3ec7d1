/// A collection that stores up to three elements inline. They keep their order until one is removed.
///
/// Most instances have one to three elements, for which an array would need a heap allocation with a capacity of four.
struct InlineBag<Element> {
    private var first: Element?
    private var second: Element?
    private var third: Element?
    private var others: [Element] = []

    mutating func add(_ element: Element) {
        if first == nil {
            first = element
        } else if second == nil {
            second = element
        } else if third == nil {
            third = element
        } else {
            others.append(element)
        }
    }

    func first(where condition: (Element) -> Bool) -> Element? {
        if let first, condition(first) { return first }
        if let second, condition(second) { return second }
        if let third, condition(third) { return third }
        return others.first(where: condition)
    }

    mutating func removeAll(where condition: (Element) -> Bool) {
        if let element = first, condition(element) { first = nil }
        if let element = second, condition(element) { second = nil }
        if let element = third, condition(element) { third = nil }
        if !others.isEmpty { others.removeAll(where: condition) }
    }

    func forEach(_ body: (Element) -> Void) {
        if let first { body(first) }
        if let second { body(second) }
        if let third { body(third) }
        for element in others { body(element) }
    }
}

extension InlineBag: Sendable where Element: Sendable {}
