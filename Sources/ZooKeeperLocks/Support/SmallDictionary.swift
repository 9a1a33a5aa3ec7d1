/// A dictionary that stores one entry inline.
///
/// Most instances never have a second entry, and so need neither a heap allocation nor hashing.
struct SmallDictionary<Key: Hashable, Value> {
    private var first: (key: Key, value: Value)?
    private var others: [Key: Value] = [:]

    var count: Int { others.count + (first == nil ? 0 : 1) }
    var isEmpty: Bool { first == nil && others.isEmpty }

    /// The entries, in no particular order.
    var entries: [(key: Key, value: Value)] { (first.map { [$0] } ?? []) + others }

    subscript(key: Key) -> Value? {
        get {
            if let first, first.key == key { return first.value }
            return others[key]
        }
        set {
            guard let newValue else {
                _ = removeValue(forKey: key)
                return
            }
            if first.map({ $0.key == key }) ?? (others[key] == nil) {
                first = (key, newValue)
            } else {
                others[key] = newValue
            }
        }
    }

    mutating func removeValue(forKey key: Key) -> Value? {
        if first?.key == key { return first.take()?.value }
        return others.isEmpty ? nil : others.removeValue(forKey: key)
    }
}

extension SmallDictionary: Sendable where Key: Sendable, Value: Sendable {}
