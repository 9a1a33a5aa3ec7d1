import ZooKeeper

/// The data of a lock's parent znode. If this library wrote the data, it uses it to record the last head. Any other
/// data is left untouched.
///
/// Data written by this library has `zookeeper-locks` in its first line. Every write and deletion of the parent is
/// conditional on a version at which it had no other data.
enum ParentData: Hashable, Sendable {
    case foreign
    /// Data that this library has written.
    ///
    /// `lastHead` is the last holder that recorded its release. That contender and all contenders ahead of it have left
    /// the queue. `permits` is the number of permits if the path belongs to a semaphore.
    case ours(lastHead: ContenderName?, permits: Int? = nil)

    /// The initial data of a lock's parent znode.
    static let empty = PathMark.line

    static func recording(_ head: String) -> [UInt8] { empty + "head \(head)\n".utf8 }

    static func semaphore(_ permits: Int) -> [UInt8] { empty + "permits \(permits)\n".utf8 }

    /// Returns whether `data`, from which this value was parsed, has nothing but a lock's own records. Only such data may
    /// be overwritten or deleted.
    func isDisposable(_ data: [UInt8]) -> Bool {
        guard case .ours(let lastHead, _) = self else { return false }
        return data.count == Self.empty.count + (lastHead.map { Self.head.count + $0.string.utf8.count + 1 } ?? 0)
    }

    /// Returns `data` without the last head, whose sequence number would be misleading in a new path.
    static func removingLastHead(from data: [UInt8]) -> [UInt8] {
        guard case .ours(let lastHead?, _) = ParentData(data) else { return data }
        let line = head + lastHead.string.utf8
        let newline = UInt8(ascii: "\n")
        let lines = data.split(separator: newline, omittingEmptySubsequences: false)
        return Array(lines.filter { !$0.elementsEqual(line) }.joined(separator: [newline]))
    }

    /// The number of permits if the path belongs to a semaphore.
    var permits: Int? { if case .ours(_, let permits) = self { permits } else { nil } }

    init(_ data: [UInt8]) {
        // The *mark* is this library's first line. A container that was created only as a parent has it, but stores
        // nothing, and counts as foreign too.
        guard PathMark.isMarked(data), !PathMark.isBlank(data) else {
            self = .foreign
            return
        }
        // Data that describes stripes must not be overwritten.
        guard StripeLayout(data) == nil else {
            self = .foreign
            return
        }
        self = .ours(
            lastHead: Self.value(of: Self.head, in: data).flatMap { ContenderName($0) },
            permits: Self.value(of: Self.permits, in: data).flatMap { Int($0) })
    }

    private static let head = PathMark.holderKey
    private static let permits = Array("permits ".utf8)

    /// Returns the rest of the first line that begins with `key`. This works on raw bytes for speed, because every
    /// waiter reads the parent's data once or twice.
    static func value(of key: [UInt8], in data: [UInt8]) -> String? {
        var start = empty.count
        while start < data.count {
            let end = data[start...].firstIndex(of: UInt8(ascii: "\n")) ?? data.count
            let line = data[start..<end]
            if line.starts(with: key) { return String(decoding: line.dropFirst(key.count), as: UTF8.self) }
            start = end + 1
        }
        return nil
    }
}
