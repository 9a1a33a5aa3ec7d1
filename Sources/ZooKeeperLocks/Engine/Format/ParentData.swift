/// The data of a lock's path. Either this library has written it, and uses it to record the last head, or it is none of
/// this library's business.
///
/// `zookeeper-locks` in the first line marks data that this library has written. A contender that has found other data
/// there never writes to it. It reads the data once, while it waits, so it may overwrite what somebody stores there
/// after that: the path of a lock that this library has created is no place for other data.
enum ParentData: Hashable, Sendable {
    case foreign
    /// Data that this library has written.
    ///
    /// `lastHead` is the last contender that had to wait, held the lock and released it. It is gone, and so is
    /// everybody who was ahead of it. `permits` is the number of permits if the path belongs to a semaphore.
    case ours(lastHead: ContenderName?, permits: Int? = nil)

    private static let mark = "zookeeper-locks 1"

    /// The data that a lock's path is created with.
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

    /// Returns what follows `key` in the first line that begins with it. Works byte by byte, since every contender that
    /// waits reads this once or twice.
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
