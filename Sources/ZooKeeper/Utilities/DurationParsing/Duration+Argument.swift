extension Duration {
    /// Creates a duration from an argument or a setting such as `500ms`, `2s`, `1m30s`, `1h`, `1.5s` or `250us`. A
    /// number without a unit means seconds.
    ///
    /// The units are `w`, `d`, `h`, `m`, `s`, `ms`, `us` (or `µs`) and `ns`, or their names, as in `1 hour 30 min`. Each may appear
    /// at most once, in order from largest to smallest. Only the last number may have a fraction. The form of ISO 8601, such
    /// as `PT30M`, is valid too.
    ///
    /// - Throws: ``InvalidDuration``, which describes the mistake and the expected format.
    package init(argument input: String) throws(InvalidDuration) {
        let text = try Self.convertingISO8601(input.unquoted)
        guard !text.isEmpty else { throw InvalidDuration("it is empty") }
        guard !text.hasPrefix("-") else {
            throw InvalidDuration("it is negative", hint: "a duration must be zero or more")
        }
        var rest = Substring(text)
        var total = Duration.zero
        var previous: DurationUnit?
        while !rest.isEmpty {
            let number = try DecimalNumber(takingFrom: &rest)
            let unit = try DurationUnit(takingFrom: &rest, isOnly: previous == nil, after: number)
            if let previous, unit >= previous {
                throw InvalidDuration(
                    unit == previous ? "'\(unit)' appears twice" : "'\(unit)' comes after '\(previous)'",
                    hint: "write units from largest to smallest, as in 1m30s"
                )
            }
            guard rest.isEmpty || number.fractionDigits == 0 else {
                throw InvalidDuration(
                    "'\(number.text)\(unit)' has a fraction, which only the last part may have",
                    hint: "use whole numbers, as in 1h30m"
                )
            }
            total += try number.duration(of: unit)
            guard total <= .longestArgument else { throw InvalidDuration.tooLong }
            previous = unit
        }
        self = total
    }

    /// Converts a duration such as `P1DT30M` to `1d30m`, and returns any other text unchanged.
    private static func convertingISO8601(_ text: String) throws(InvalidDuration) -> String {
        let parts = text.uppercased().dropFirst().split(separator: "T", maxSplits: 1, omittingEmptySubsequences: false)
        guard text.uppercased().hasPrefix("P"), parts.joined().first?.isASCIIDigit == true else { return text }
        guard !parts[0].contains(where: "YM".contains) else { throw .calendarUnit }
        for (part, units) in zip(parts, ["WD", "HMS"]) where !part.isEmpty {
            guard part.last?.isLetter == true, part.filter(\.isLetter).allSatisfy(units.contains) else {
                throw InvalidDuration(
                    "it is not valid in ISO 8601", hint: "write days before T and hours after it, as in P1DT2H")
            }
        }
        return parts.joined().lowercased()
    }

    /// One hundred years. A longer duration is assumed to be a mistake, and sums of shorter ones do not overflow any
    /// clock.
    static let longestArgument = Duration.seconds(100 * 365 * 86_400)
}

package struct InvalidDuration: Error, Hashable, Sendable, CustomStringConvertible {
    /// A description of the mistake, followed by a hint about the expected format.
    package let description: String

    init(_ reason: String, hint: String = "use a value such as 500ms, 2s or 1m30s, or a number of seconds") {
        description = "\(reason); \(hint)"
    }

    static let calendarUnit = InvalidDuration("a month or a year has no fixed length", hint: "use days, as in 30d")
    static let tooLong = InvalidDuration("it is too long", hint: "the maximum is 100 years")
}
