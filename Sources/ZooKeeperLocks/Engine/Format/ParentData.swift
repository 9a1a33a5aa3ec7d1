/// The data of a lock's parent znode. If this library wrote the data, it uses it to record the last head. Any other
/// data is left untouched.
///
/// Data written by this library has `zookeeper-locks` in its first line. A contender that finds other data never writes
/// to the parent. However, it checks the data only once, while waiting, so it may overwrite data that another client
/// stores later. Do not store application data in a lock path that this library created.
enum ParentData: Hashable, Sendable {
    case foreign
    /// Data that this library has written.
    ///
    /// `lastHead` is the last contender that had to wait for the lock, held it and then released it. That contender and
    /// all contenders ahead of it have left the queue. `permits` is the number of permits if the path belongs to a
    /// semaphore.
    case ours(lastHead: ContenderName?, permits: Int? = nil)

    private static let mark = "zookeeper-locks 1"

    /// The initial data of a lock's parent znode.
    static let empty = Array((mark + "\n").utf8)

    static func recording(_ head: String) -> [UInt8] { Array("\(mark)\nhead \(head)\n".utf8) }

    static func semaphore(_ permits: Int) -> [UInt8] { Array("\(mark)\npermits \(permits)\n".utf8) }

    /// The number of permits if the path belongs to a semaphore.
    var permits: Int? { if case .ours(_, let permits) = self { permits } else { nil } }

    init(_ data: [UInt8]) {
        guard data.starts(with: Self.empty) else {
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

    private static let head = Array("head ".utf8)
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
