/// A list that needs no allocation unless it has several elements.
struct ShortList<Element> {
    private var only: Element?
    /// All elements, if there are several.
    private var several: [Element] = []

    init(only element: Element? = nil) { only = element }

    init(_ elements: [Element]) { if elements.count > 1 { several = elements } else { only = elements.first } }

    /// - Parameter transform: Receives each index and element.
    func map<Value>(_ transform: (Int, Element) -> Value) -> ShortList<Value> {
        several.isEmpty ? .init(only: only.map { transform(0, $0) }) : .init(several.enumerated().map(transform))
    }

    func forEach(_ body: (Element) -> Void) {
        if let only { body(only) }
        for element in several { body(element) }
    }
}

extension ShortList: Equatable where Element: Equatable {}
extension ShortList: Sendable where Element: Sendable {}
