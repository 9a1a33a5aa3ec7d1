import ZooKeeper

/// The name of a contender's znode. It consists of an identifier for the attempt to enter the queue, the kind of
/// claim, and the sequence number that the server appended.
///
/// By default, this library writes `_c_<uuid>-lock-<number>` like Apache Curator, so that applications in other
/// languages can queue on the same path. Curator and go-zookeeper recognize this name as it is, and kazoo does when
/// configured with `extra_lock_patterns=["lock-"]`. The parser accepts the names of all three libraries (see
/// ``ContenderNaming``). A semaphore's contender is named `_c_<uuid>-permits-<count>-<number>`.
///
/// No other name counts as a contender, however similar it looks. An application may keep its own children under a
/// lock's path, such as `block-0000000000` or `lock-0000000000`. If those counted, the lock might never become
/// available, because no client would delete them.
struct ContenderName: Hashable, Sendable {
    let string: String
    let sequence: SequenceNumber
    let claim: Claim

    private typealias Text = UnsafeBufferPointer<UInt8>

    /// The prefix that Curator and go-zookeeper put in front of the identifier.
    private static let protectedPrefix = Array("_c_".utf8)
    /// The claim texts that can follow the identifier. The first three are Curator's, and are also used by kazoo locks that
    /// were adapted for Curator. The last two are kazoo's own.
    private static let claimTexts: [(text: [UInt8], claim: Claim)] = [
        (Array("-lock-".utf8), .exclusive), (Array("-__READ__".utf8), .read), (Array("-__WRIT__".utf8), .write),
        (Array("__lock__".utf8), .exclusive), (Array("__rlock__".utf8), .read),
    ]
    private static let permits = Array("-permits-".utf8)

    /// Parses a znode name, or returns `nil` if it is not a contender's name.
    init?(_ string: String) {
        guard let (claim, number) = string.withBytes(Self.parse) else { return nil }
        self.string = string
        self.claim = claim
        sequence = SequenceNumber(rawValue: number)
    }

    /// Parses the raw bytes for speed, because a listing of a long queue contains thousands of names.
    private static func parse(_ text: Text) -> (claim: Claim, number: Int32)? {
        let isProtected = has(protectedPrefix, at: 0, text)
        let start = isProtected ? protectedPrefix.count : 0
        // Only names in kazoo's format omit the prefix, and their identifier has 32 hexadecimal digits without hyphens.
        guard let length = identifierLength(at: start, text), isProtected || length == 32,
            let (claim, end) = claim(at: start + length, isProtected, text),
            let number = number(from: end, text)
        else { return nil }
        return (claim, number)
    }

    /// Returns the length of the identifier, which is 36 for a UUID with hyphens and 32 for one without. Returns `nil`
    /// if there is no valid identifier.
    private static func identifierLength(at start: Int, _ text: Text) -> Int? {
        // A claim text follows the identifier, so more than 36 bytes remain even if it has no hyphens.
        guard text.count > start + 36 else { return nil }
        let bytes = UnsafeRawBufferPointer(text)
        /// Counts the hexadecimal digits among eight characters.
        func digits(from first: Int) -> Int {
            bytes.loadUnaligned(fromByteOffset: start + first, as: UInt64.self).hexadecimalDigits
        }
        let count = digits(from: 0) + digits(from: 8) + digits(from: 16) + digits(from: 24)
        if count == 32 { return 32 }
        let hasHyphens =
            hasHyphen(at: start + 8, text) && hasHyphen(at: start + 13, text) && hasHyphen(at: start + 18, text)
            && hasHyphen(at: start + 23, text)
        // The first 32 characters must be the four hyphens and 28 digits, and the last eight must all be digits.
        return hasHyphens && count == 28 && digits(from: 28) == 8 ? 36 : nil
    }

    /// Returns the claim that the text at `start` represents and the index at which it ends, or `nil` if there is none.
    private static func claim(at start: Int, _ isProtected: Bool, _ text: Text) -> (claim: Claim, end: Int)? {
        for claimText in claimTexts where has(claimText.text, at: start, text) {
            return (claimText.claim, start + claimText.text.count)
        }
        // Otherwise it can only be `-permits-<count>-`, which this library always writes with the protected prefix.
        guard isProtected, has(permits, at: start, text) else { return nil }
        let firstDigit = start + permits.count
        let (count, end) = magnitude(from: firstDigit, text)
        guard end - firstDigit <= maximumCountLength, count > 0, hasHyphen(at: end, text) else { return nil }
        return (.permits(count), end + 1)
    }

    /// Returns the sequence number at the end of a name. The server formats a signed 32-bit counter with "%010d", which
    /// produces either ten digits or a minus sign followed by nine or ten digits.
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

    /// Returns the value of the digits that begin at `start`, and the index at which they end. The value is meaningless
    /// if there are more than 18 digits.
    private static func magnitude(from start: Int, _ text: Text) -> (value: Int, end: Int) {
        var value = 0
        var end = start
        while end < text.count, text[end].isDigit {
            value = 10 &* value &+ Int(text[end] &- UInt8(ascii: "0"))
            end += 1
        }
        return (value, end)
    }

    /// The maximum number of digits in a permit count. It is lower than the number of digits in a sequence number.
    private static var maximumCountLength: Int { 8 }
    static let maximumPermits = 99_999_999

    /// Returns the name to use in the create request. The server appends the sequence number.
    static func prefix(uuid: String, claim: Claim = .exclusive, naming: ContenderNaming = .curator) -> String {
        switch claim {
        case .permits(let count): "_c_\(uuid)-permits-\(count)-"
        case .exclusive where naming != .kazoo: String(joining: "_c_", uuid, "-lock-")
        case .read where naming != .kazoo: String(joining: "_c_", uuid, "-__READ__")
        case .write where naming != .kazoo: String(joining: "_c_", uuid, "-__WRIT__")
        case .read: "\(uuid)__rlock__"
        case .exclusive, .write: "\(uuid)__lock__"
        }
    }

    /// Returns the length of the longest name that this library gives a contender with this claim.
    static func maximumLength(for claim: Claim) -> Int {
        switch claim {
        case .exclusive: 55
        case .read, .write: 58
        case .permits: 59 + maximumCountLength
        }
    }

    /// The identifier of the attempt to enter the queue.
    var uuid: String { Self.identifier(in: string) }

    /// Returns the identifier in a contender's name, or in the prefix of one.
    static func identifier(in name: String) -> String {
        name.withBytes { String(decoding: $0[identifierRange(in: $0)], as: UTF8.self) }
    }

    static func identifierRange(in text: UnsafeBufferPointer<UInt8>) -> Range<Int> {
        let start = has(protectedPrefix, at: 0, text) ? protectedPrefix.count : 0
        return start..<start + (identifierLength(at: start, text) ?? 0)
    }

    /// Returns whether this znode was created by the attempt with the given `uuid`.
    func belongs(to uuid: String) -> Bool { Self.isName(string, of: uuid) }

    /// Returns whether `name`, which must be a contender's name, contains the given `uuid` as its identifier.
    static func isName(_ name: String, of uuid: String) -> Bool {
        name.withBytes { text in
            uuid.withBytes { uuid in
                let start = has(protectedPrefix, at: 0, text) ? protectedPrefix.count : 0
                let end = start + uuid.count
                guard end < text.count, text[end] == UInt8(ascii: "-") || text[end] == UInt8(ascii: "_") else {
                    return false
                }
                return uuid.indices.allSatisfy { text[start + $0] == uuid[$0] }
            }
        }
    }

    /// Returns whether this contender is ahead of `other`, comparing sequence numbers first and names second.
    func precedes(_ other: ContenderName) -> Bool {
        sequence == other.sequence ? string < other.string : sequence.precedes(other.sequence)
    }

    /// The start of the identifier of a renewer. No random UUID has the version digit `f`.
    static let renewalPrefix = "ffffffff-ffff-f"

    /// Whether the znode only blocks the queue for a ``PathRenewal``, and never holds the lock.
    var isRenewer: Bool {
        string.utf8.dropFirst(3).starts(with: "ffff".utf8) && uuid.hasPrefix(naming.identifier(Self.renewalPrefix))
    }

    var naming: ContenderNaming {
        guard string.utf8.starts(with: Self.protectedPrefix) else { return .kazoo }
        return string.utf8.dropFirst(Self.protectedPrefix.count + 8).first == UInt8(ascii: "-")
            ? .curator : .goZookeeper
    }

    /// The name of the reader's znode that replaces this writer's in a downgrade. As in Curator, it keeps the writer's
    /// sequence number. The value is `nil` unless this is a Curator-style writer name.
    var downgraded: String? {
        guard claim == .write, let claimText = string.range(ofLast: "__WRIT__") else { return nil }
        return string.replacingCharacters(in: claimText, with: "__READ__")
    }
}

extension UInt8 {
    fileprivate var isDigit: Bool { self >= UInt8(ascii: "0") && self <= UInt8(ascii: "9") }
}

/// Treats a word as repeated ASCII characters and tests them in parallel, because the names in long queues are parsed
/// repeatedly.
extension UInt64 {
    /// The number of characters that are hexadecimal digits.
    fileprivate var hexadecimalDigits: Int {
        let lowercase = self | Self.repeated(0x20)
        let digits = above(UInt8(ascii: "0") - 1) & ~above(UInt8(ascii: "9"))
        let letters = lowercase.above(UInt8(ascii: "a") - 1) & ~lowercase.above(UInt8(ascii: "f"))
        return ((digits | letters) & ~self & Self.repeated(0x80)).nonzeroBitCount
    }

    /// Sets the high bit of each character that is greater than `limit`. The other bits are unspecified.
    private func above(_ limit: UInt8) -> UInt64 {
        (self & Self.repeated(0x7F)) + Self.repeated(0x7F - limit)
    }

    private static func repeated(_ character: UInt8) -> UInt64 { 0x0101_0101_0101_0101 * UInt64(character) }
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
        "\(self[..<range.lowerBound])\(text)\(self[range.upperBound...])"
    }
}
