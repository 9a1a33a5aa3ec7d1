/// A number that tells the grants of a lock apart: of two grants, the later one has the larger token.
///
/// A lock cannot stop a holder that is paused and wakes up after the end of its lease. So pass the token to whatever
/// the lock protects, and have that refuse a token smaller than the largest it has seen. (Martin Kleppmann, "How to do
/// distributed locking", 2016.)
///
/// The token is the `czxid` of the holder's znode: the number of the transaction that created it. It keeps rising when
/// the lock's path is deleted, when the leader changes and when the sequence number wraps. It goes back only if the
/// ensemble itself is wiped, or restored from an older copy.
///
/// If the tasks of a process take turns (``DistributedLock/Fairness/perProcess(maxConsecutive:linger:)``), many grants
/// share a znode, and the token is a pair: the `czxid` and the ``turn``. Pairs are compared by `czxid` first, then by
/// turn, so an old turn of the same process is refused like that of another process.
///
/// In a database the token takes two columns: ``rawValue`` (64 bits, signed) and ``turn`` (32 bits, unsigned, 0 for
/// none), compared in this order: `WHERE (czxid, turn) <= (?, ?)`. If all contenders take turns, a single text column
/// with the ``description`` is enough, since it always has the same length and sorts as the tokens do. The descriptions
/// of tokens without a turn do not sort that way.
public struct FencingToken: Sendable {
    /// The `czxid` of the holder's znode. For a lock that is ``DistributedLock/Fairness/strict`` this is the whole
    /// token.
    public let rawValue: Int64
    /// The number of the turn that the process has with this znode, from 1 on; `nil` if tasks do not take turns.
    public let turn: UInt32?

    /// Creates a token without a turn from the `czxid` of a znode.
    public init(rawValue: Int64) {
        self.rawValue = rawValue
        turn = nil
    }

    /// Creates a token from its two parts, as they were stored.
    public init(rawValue: Int64, turn: UInt32?) {
        self.rawValue = rawValue
        self.turn = turn
    }
}

extension FencingToken: Hashable, Comparable {
    public static func < (lhs: FencingToken, rhs: FencingToken) -> Bool {
        lhs.rawValue == rhs.rawValue ? lhs.order < rhs.order : lhs.rawValue < rhs.rawValue
    }

    /// A token without a turn sorts before all turns.
    private var order: Int64 { turn.map { Int64($0) } ?? -1 }
}

extension FencingToken: LosslessStringConvertible {
    /// The token as text: `4294967312`, or with a turn `0000000100000010.00000007`, with 16 and 8 hexadecimal digits.
    public var description: String {
        guard let turn else { return String(rawValue) }
        return Self.digits(UInt64(bitPattern: rawValue), count: 16) + "." + Self.digits(UInt64(turn), count: 8)
    }

    private static func digits(_ number: UInt64, count: Int) -> String {
        let digits = String(number, radix: 16)
        return String(repeating: "0", count: max(0, count - digits.count)) + digits
    }

    /// Reads a ``description``; returns `nil` for any other text. Blanks, plus signs, other characters, and too few or
    /// too many digits are not accepted.
    public init?(_ description: String) {
        let text = Array(description.utf8)
        guard let dot = text.firstIndex(of: UInt8(ascii: ".")) else {
            guard let number = Int64(description), String(number) == description else { return nil }
            self.init(rawValue: number)
            return
        }
        guard let czxid = Self.number(text[..<dot], count: 16), let turn = Self.number(text[(dot + 1)...], count: 8)
        else { return nil }
        self.init(rawValue: Int64(bitPattern: czxid), turn: UInt32(turn))
    }

    private static func number(_ digits: ArraySlice<UInt8>, count: Int) -> UInt64? {
        guard digits.count == count else { return nil }
        var number: UInt64 = 0
        for digit in digits {
            switch digit {
            case UInt8(ascii: "0")...UInt8(ascii: "9"): number = number << 4 | UInt64(digit - UInt8(ascii: "0"))
            case UInt8(ascii: "a")...UInt8(ascii: "f"): number = number << 4 | UInt64(digit - UInt8(ascii: "a") + 10)
            default: return nil
            }
        }
        return number
    }
}

/// Encodes a token as a number, or with a turn as its ``description``.
extension FencingToken: Codable {
    public init(from decoder: any Decoder) throws {
        let container = try decoder.singleValueContainer()
        if let number = try? container.decode(Int64.self) {
            self.init(rawValue: number)
            return
        }
        let text = try container.decode(String.self)
        guard let token = FencingToken(text) else {
            throw DecodingError.dataCorruptedError(in: container, debugDescription: "not a fencing token: '\(text)'")
        }
        self = token
    }

    public func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        if turn == nil { try container.encode(rawValue) } else { try container.encode(description) }
    }
}
