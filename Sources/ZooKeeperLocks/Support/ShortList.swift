/// A list that needs no allocation unless it has several elements.
struct ShortList<Element> {
    private var first: Element?
    private var others: [Element] = []

    init(only element: Element? = nil) { first = element }
    init(_ elements: [Element]) { (first, others) = (elements.first, Array(elements.dropFirst())) }

    /// - Parameter transform: Receives each index and element.
    func map<Value>(_ transform: (Int, Element) -> Value) -> ShortList<Value> {
        var list = ShortList<Value>(only: first.map { transform(0, $0) })
        if !others.isEmpty { list.others = others.enumerated().map { transform($0 + 1, $1) } }
        return list
    }

    func forEach(_ body: (Element) -> Void) {
        if let first { body(first) }
        for element in others { body(element) }
    }
}

extension ShortList: Equatable where Element: Equatable {}
extension ShortList: Sendable where Element: Sendable {}
