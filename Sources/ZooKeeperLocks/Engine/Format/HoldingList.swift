import ZooKeeper

/// The limits on ``Owner/holding``.
enum HoldingList {
    static let maximumCount = 128
    /// The maximum total length of the paths, in UTF-8 bytes. Versions 0.1.0 and 0.2.0 reject a record above a fixed
    /// length, which leaves 43,000 bytes unused. JSON escaping at most doubles the length of a path.
    static let maximumLength = 16384

    /// Returns `nodes` without duplicates. If they exceed the limits, the innermost ones, which come last, are kept.
    static func limited(_ nodes: [NodePath]) -> [NodePath] {
        var kept: [NodePath] = []
        var length = 0
        for node in nodes.reversed() where kept.count < maximumCount {
            guard length + node.string.utf8.count <= maximumLength, !kept.contains(node) else { continue }
            length += node.string.utf8.count
            kept.append(node)
        }
        return kept.reversed()
    }
}
