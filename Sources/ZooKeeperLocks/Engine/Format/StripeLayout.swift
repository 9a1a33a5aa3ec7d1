import ZooKeeper

/// The way in which keys are spread over stripes. The layout is stored in the data of the striped lock's path, so that
/// all programs that use the path agree.
public struct StripeLayout: Hashable, Sendable {
    /// The number of stripes.
    public var count: Int
    /// The name of the hash that finds a key's stripe: `fnv-1a-64`; see ``StripedLock``.
    public var hash: String

    /// Creates a layout.
    public init(count: Int, hash: String = StripeHash.name) {
        self.count = count
        self.hash = hash
    }

    private static let word = "stripes "
    private static let key = Array(word.utf8)

    /// The data that the path is created with.
    var data: [UInt8] { ParentData.empty + Array("\(Self.word)\(count) \(hash)\n".utf8) }

    private static let stripe = "stripe-"

    func stripe(of key: some StringProtocol) -> Int { Int(StripeHash.hash(key.utf8) % UInt64(count)) }

    /// Returns the path of the lock of one stripe.
    func path(ofStripe number: Int, at path: NodePath) -> NodePath {
        let digits = String(number)
        return path.appending(unchecked: Self.stripe + String(repeating: "0", count: 5 - digits.count) + digits)
    }

    /// Whether a child of the path is a stripe.
    static func isStripe(_ name: String) -> Bool {
        name.hasPrefix(stripe) && name.utf8.count == stripe.utf8.count + 5
            && name.utf8.suffix(5).allSatisfy { (UInt8(ascii: "0")...UInt8(ascii: "9")).contains($0) }
    }

    /// Reads the layout in the data of a path; `nil` if the path does not belong to a striped lock, or names more
    /// stripes than there can be.
    init?(_ data: [UInt8]) {
        guard data.starts(with: ParentData.empty), let value = ParentData.value(of: Self.key, in: data) else {
            return nil
        }
        let parts = value.split(separator: " ")
        guard parts.count == 2, let count = Int(parts[0]), (1...StripedLock.maximumStripes).contains(count) else {
            return nil
        }
        self.init(count: count, hash: String(parts[1]))
    }
}

extension StripeLayout: CustomStringConvertible {
    public var description: String { "\(count) stripes by \(hash.plain)" }
}
