import ZooKeeper

/// The name of a contender's znode. It consists of an identifier for the attempt to enter, a marker, and the number
/// that the server appended.
///
/// This library writes `_c_<uuid>-lock-<number>`, as Apache Curator does, so that programs in other languages can queue
/// on the same path. Curator and go-zookeeper respect this name as it is, and kazoo does with
/// `extra_lock_patterns=["lock-"]`. The names of these three libraries are understood (see ``ContenderNaming``). A
/// semaphore's contender is named `_c_<uuid>-permits-<count>-<number>`.
///
/// Nothing else is a contender, however similar the name. A program that keeps children of its own below a lock's path,
/// such as `block-0000000000` or `lock-0000000000`, does not hold the lock by that. If these counted, the lock might
/// never become free, since nobody would remove them.
struct ContenderName: Hashable, Sendable {
    let string: String
    let sequence: SequenceNumber
    let claim: Claim

    private typealias Text = UnsafeBufferPointer<UInt8>

    /// The prefix of the names of Curator and go-zookeeper.
    private static let protection = Array("_c_".utf8)
    /// The markers that follow the identifier: those of Curator, which a lock of kazoo's also has if it is renamed for
    /// Curator, and those of kazoo itself.
    private static let markers: [(text: [UInt8], claim: Claim)] = [
        (Array("-lock-".utf8), .exclusive), (Array("-__READ__".utf8), .read), (Array("-__WRIT__".utf8), .write),
        (Array("__lock__".utf8), .exclusive), (Array("__rlock__".utf8), .read),
    ]
    private static let permits = Array("-permits-".utf8)

    /// Parses a name; `nil` if it is not that of a contender.
    init?(_ string: String) {
        guard let (claim, number) = string.withBytes(Self.parse) else { return nil }
        self.string = string
        self.claim = claim
        sequence = SequenceNumber(rawValue: number)
    }

    /// Parses byte by byte, since thousands of names are read at a time in a long queue.
    private static func parse(_ text: Text) -> (claim: Claim, number: Int32)? {
        let isProtected = has(protection, at: 0, text)
        let start = isProtected ? protection.count : 0
        // kazoo's identifier has no prefix, and no hyphens.
        guard let length = identifierLength(at: start, text), isProtected || length == 32,
            let (claim, end) = claim(at: start + length, isProtected, text),
            let number = number(from: end, text)
        else { return nil }
        return (claim, number)
    }

    /// Returns the length of the identifier: 36 for a UUID with hyphens, 32 for one without; `nil` if there is none.
    private static func identifierLength(at start: Int, _ text: Text) -> Int? {
        // A marker and ten digits follow the identifier in every name.
        guard text.count > start + 36 else { return nil }
        let bytes = UnsafeRawBufferPointer(text)
        func digits(from first: Int) -> Int {
            bytes.loadUnaligned(fromByteOffset: start + first, as: UInt64.self).hexadecimalDigits
        }
        let count = digits(from: 0) + digits(from: 8) + digits(from: 16) + digits(from: 24)
        if count == 32 { return 32 }
        let hasHyphens =
            hasHyphen(at: start + 8, text) && hasHyphen(at: start + 13, text) && hasHyphen(at: start + 18, text)
            && hasHyphen(at: start + 23, text)
        return hasHyphens && count == 28 && digits(from: 28) == 8 ? 36 : nil
    }

    /// Returns the claim that the marker at `start` stands for, and where the marker ends.
    private static func claim(at start: Int, _ isProtected: Bool, _ text: Text) -> (claim: Claim, end: Int)? {
        for marker in markers where has(marker.text, at: start, text) {
            return (marker.claim, start + marker.text.count)
        }
        guard isProtected, has(permits, at: start, text) else { return nil }
        let first = start + permits.count
        let (count, end) = magnitude(from: first, text)
        guard end - first <= maximumCountLength, count > 0, hasHyphen(at: end, text) else { return nil }
        return (.permits(count), end + 1)
    }

    /// Returns the number at the end of a name. The server formats a signed 32-bit counter as "%010d", which gives ten
    /// digits, or a minus sign and nine or ten digits.
    private static func number(from start: Int, _ text: Text) -> Int32? {
        let isNegative = hasHyphen(at: start, text)
        let first = isNegative ? start + 1 : start
        let count = text.count - first
        guard count == 10 || (isNegative && count == 9) else { return nil }
        let (magnitude, end) = magnitude(from: first, text)
        guard end == text.count else { return nil }
        return Int32(exactly: isNegative ? -magnitude : magnitude)
    }

    private static func has(_ part: [UInt8], at start: Int, _ text: Text) -> Bool {
        guard text.count >= start + part.count else { return false }
        for index in part.indices where text[start + index] != part[index] { return false }
        return true
    }

    private static func hasHyphen(at index: Int, _ text: Text) -> Bool {
        index < text.count && text[index] == UInt8(ascii: "-")
    }

    /// Returns the value of the digits from `start` on, and where they end. The value means nothing if there are more
    /// than eighteen.
    private static func magnitude(from start: Int, _ text: Text) -> (value: Int, end: Int) {
        var (value, end) = (0, start)
        while end < text.count, text[end].isDigit {
            value = 10 &* value &+ Int(text[end] &- UInt8(ascii: "0"))
            end += 1
        }
        return (value, end)
    }

    /// The largest number of digits in a count of permits, which is fewer than a sequence number has.
    private static var maximumCountLength: Int { 8 }
    static let maximumPermits = 99_999_999

    /// Returns the name for the create request, to which the server appends the number.
    static func prefix(uuid: String, claim: Claim = .exclusive, naming: ContenderNaming = .curator) -> String {
        switch claim {
        case .permits(let count): "_c_\(uuid)-permits-\(count)-"
        case .exclusive where naming != .kazoo: "_c_\(uuid)-lock-"
        case .read where naming != .kazoo: "_c_\(uuid)-__READ__"
        case .write where naming != .kazoo: "_c_\(uuid)-__WRIT__"
        case .read: "\(uuid)__rlock__"
        case .exclusive, .write: "\(uuid)__lock__"
        }
    }

    /// The identifier of the attempt to enter.
    var uuid: String {
        string.withBytes { text in
            let start = Self.has(Self.protection, at: 0, text) ? Self.protection.count : 0
            let length = Self.identifierLength(at: start, text) ?? 0
            return String(decoding: text[start..<start + length], as: UTF8.self)
        }
    }

    /// Returns whether this node belongs to the attempt to enter with this `uuid`.
    func belongs(to uuid: String) -> Bool { Self.isName(string, of: uuid) }

    /// Returns the same for a name that is known to be a contender's.
    static func isName(_ name: String, of uuid: String) -> Bool {
        name.withBytes { text in
            uuid.withBytes { uuid in
                let start = text.starts(with: protection) ? protection.count : 0
                let end = start + uuid.count
                guard end < text.count, text[end] == UInt8(ascii: "-") || text[end] == UInt8(ascii: "_") else {
                    return false
                }
                return text[start..<end].elementsEqual(uuid)
            }
        }
    }

    /// Returns whether this contender is ahead of `other`: by number, or by name if both have the same number.
    func precedes(_ other: ContenderName) -> Bool {
        sequence == other.sequence ? string < other.string : sequence.precedes(other.sequence)
    }

    /// The naming that this name follows.
    var naming: ContenderNaming {
        guard string.utf8.starts(with: Self.protection) else { return .kazoo }
        return string.utf8.dropFirst(Self.protection.count + 8).first == UInt8(ascii: "-") ? .curator : .goZookeeper
    }

    /// The name of the reader that takes this writer's place. It has the writer's own number, as in Curator. `nil` for
    /// a name that Curator would not give a writer.
    var downgraded: String? {
        guard claim == .write, let marker = string.range(ofLast: "__WRIT__") else { return nil }
        return string.replacingCharacters(in: marker, with: "__READ__")
    }
}

extension UInt8 {
    fileprivate var isDigit: Bool { self >= UInt8(ascii: "0") && self <= UInt8(ascii: "9") }
}

/// Eight characters in one word, which are compared at once, since the names of long queues are read again and again.
extension UInt64 {
    /// How many of the characters are hexadecimal digits.
    fileprivate var hexadecimalDigits: Int {
        let lowercase = self | Self.eight(0x20)
        let digits = above(UInt8(ascii: "0") - 1) & ~above(UInt8(ascii: "9"))
        let letters = lowercase.above(UInt8(ascii: "a") - 1) & ~lowercase.above(UInt8(ascii: "f"))
        return ((digits | letters) & ~self & Self.eight(0x80)).nonzeroBitCount
    }

    /// Sets the highest bit of each character that is above `limit`. The other bits mean nothing.
    private func above(_ limit: UInt8) -> UInt64 {
        (self & Self.eight(0x7F)) + Self.eight(0x7F - limit)
    }

    private static func eight(_ character: UInt8) -> UInt64 { 0x0101_0101_0101_0101 * UInt64(character) }
}

extension String {
    fileprivate func range(ofLast text: String) -> Range<Index>? {
        var end = endIndex
        while let start = index(end, offsetBy: -text.count, limitedBy: startIndex) {
            if self[start..<end] == text { return start..<end }
            end = index(before: end)
        }
        return nil
    }

    fileprivate func replacingCharacters(in range: Range<Index>, with text: String) -> String {
        self[..<range.lowerBound] + text + self[range.upperBound...]
    }
}

/// The number that the server gives a sequential znode: a signed 32-bit counter of the parent, which wraps around.
struct SequenceNumber: Hashable, Sendable {
    let rawValue: Int32

    static let last = SequenceNumber(rawValue: .max)

    init(rawValue: Int32) {
        self.rawValue = rawValue
    }

    /// Takes the number from a contender's name; `nil` for any other name.
    init?(ofName name: String) {
        guard let number = ContenderName(name)?.sequence else { return nil }
        self = number
    }

    /// Returns whether this number comes before `other`, by serial number arithmetic (RFC 1982). The result is right
    /// even across the wrap, as long as the two are less than 2^31 apart.
    func precedes(_ other: SequenceNumber) -> Bool {
        rawValue &- other.rawValue < 0
    }
}
