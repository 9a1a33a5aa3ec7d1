/// A unit of time, as written after a number.
enum DurationUnit: String, CaseIterable, Comparable, CustomStringConvertible {
    case day = "d"
    case hour = "h"
    case minute = "m"
    case second = "s"
    case millisecond = "ms"
    case microsecond = "us"
    case nanosecond = "ns"

    var attoseconds: Int128 {
        switch self {
        case .day: 86_400 * DurationUnit.second.attoseconds
        case .hour: 3600 * DurationUnit.second.attoseconds
        case .minute: 60 * DurationUnit.second.attoseconds
        case .second: 1_000_000_000_000_000_000
        case .millisecond: 1_000_000_000_000_000
        case .microsecond: 1_000_000_000_000
        case .nanosecond: 1_000_000_000
        }
    }

    var description: String { rawValue }

    static func < (lhs: DurationUnit, rhs: DurationUnit) -> Bool {
        lhs.attoseconds < rhs.attoseconds
    }

    /// Parses the unit at the start of `rest` and removes it from `rest`. The unit may be omitted only if `isOnly` is
    /// set, which means that `number` is the only number in the argument. It then defaults to seconds.
    init(takingFrom rest: inout Substring, isOnly: Bool, after number: DecimalNumber) throws(InvalidDuration) {
        let letters = rest.prefix { !$0.isASCIIDigit && $0 != "." }
        rest = rest[letters.endIndex...]
        if letters.isEmpty {
            // Input such as "1.2.3" also reaches this point, with ".3" remaining.
            guard rest.isEmpty else { throw InvalidDuration("unexpected '\(rest)' after the number") }
            guard isOnly else { throw InvalidDuration("'\(number.text)' has no unit") }
            self = .second
        } else if let unit = DurationUnit(rawValue: String(letters)) {
            self = unit
        } else if letters == "\u{b5}s" || letters == "\u{3bc}s" {
            // The micro sign and the Greek letter mu look the same.
            self = .microsecond
        } else {
            let known = Self.allCases.map(\.rawValue).joined(separator: ", ")
            throw InvalidDuration("'\(letters)' is not a unit", hint: "the valid units are \(known)")
        }
    }
}
