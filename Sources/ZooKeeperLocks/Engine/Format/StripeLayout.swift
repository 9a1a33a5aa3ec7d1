import ZooKeeper

/// Describes how keys are distributed across stripes. The layout is stored in the data of the striped lock's znode, so
/// that all applications that use the path agree on it.
public struct StripeLayout: Hashable, Sendable {
    /// The number of stripes.
    public var count: Int
    /// The name of the hash function that maps a key to a stripe, which is `fnv-1a-64`. See ``StripedLock``.
    public var hash: String

    /// Creates a layout.
    public init(count: Int, hash: String = StripeHash.name) {
        self.count = count
        self.hash = hash
    }

    static let maximumCount = 65536

    private static let word = "stripes "
    private static let key = Array(word.utf8)

    /// The initial data of the striped lock's znode.
    var data: [UInt8] { ParentData.empty + Array("\(Self.word)\(count) \(hash)\n".utf8) }

    private static let stripe = "stripe-"

    func stripe(of key: some StringProtocol) -> Int { Int(StripeHash.hash(key.utf8) % UInt64(count)) }

    func path(ofStripe number: Int, at path: NodePath) -> NodePath {
        let digits = String(number)
        return path.appending(unchecked: Self.stripe + String(repeating: "0", count: 5 - digits.count) + digits)
    }

    /// Returns whether `name` is the name of a stripe's znode.
    static func isStripe(_ name: String) -> Bool {
        name.hasPrefix(stripe) && name.utf8.count == stripe.utf8.count + 5
            && name.utf8.suffix(5).allSatisfy { (UInt8(ascii: "0")...UInt8(ascii: "9")).contains($0) }
    }

    /// Parses the layout from a znode's data. Returns `nil` if the znode does not belong to a striped lock, or if the
    /// number of stripes is out of range.
    init?(_ data: [UInt8]) {
        guard PathMark.isMarked(data), let value = ParentData.value(of: Self.key, in: data) else {
            return nil
        }
        let parts = value.split(separator: " ")
        guard parts.count == 2, let count = Int(parts[0]), (1...Self.maximumCount).contains(count) else {
            return nil
        }
        self.init(count: count, hash: String(parts[1]))
    }
}

extension StripeLayout: CustomStringConvertible {
    public var description: String { "\(count) stripes by \(hash.sanitized)" }
}
