/// An unsigned decimal number, stored without rounding.
struct DecimalNumber {
    let text: Substring
    /// All digits as one integer, ignoring the decimal point.
    private let digits: Int128
    let fractionDigits: Int

    /// No clock has a resolution finer than a nanosecond.
    private static let maximumFractionDigits = 9
    /// Keeps the digits within 128 bits, even for a number of days with a fraction.
    private static let maximumWholeDigits = 14

    /// Parses the number at the start of `rest` and removes it from `rest`.
    init(takingFrom rest: inout Substring) throws(InvalidDuration) {
        let whole = rest.prefix(while: \.isASCIIDigit)
        var fraction: Substring = ""
        var end = whole.endIndex
        if end < rest.endIndex, rest[end] == "." {
            fraction = rest[rest.index(after: end)...].prefix(while: \.isASCIIDigit)
            end = fraction.endIndex
            guard !fraction.isEmpty else { throw InvalidDuration("a digit is missing after the decimal point") }
        }
        guard !whole.isEmpty || !fraction.isEmpty else {
            throw InvalidDuration("'\(rest)' does not begin with a number")
        }
        guard fraction.count <= Self.maximumFractionDigits else {
            throw InvalidDuration(
                "it has \(fraction.count) digits after the decimal point",
                hint: "use at most \(Self.maximumFractionDigits)"
            )
        }
        guard whole.drop(while: { $0 == "0" }).count <= Self.maximumWholeDigits,
            let digits = Int128("0" + whole + fraction)
        else { throw InvalidDuration.tooLong }
        text = rest[..<end]
        self.digits = digits
        fractionDigits = fraction.count
        rest = rest[end...]
    }

    func duration(of unit: DurationUnit) throws(InvalidDuration) -> Duration {
        let scale = (0..<fractionDigits).reduce(Int128(1)) { scale, _ in scale * 10 }
        let (attoseconds, overflow) = digits.multipliedReportingOverflow(by: unit.attoseconds)
        guard !overflow else { throw InvalidDuration.tooLong }
        return Duration(attoseconds: attoseconds / scale)
    }
}

extension Character {
    /// `Character.isNumber` also accepts digits of other scripts, and fractions such as ½.
    var isASCIIDigit: Bool { ("0"..."9").contains(self) && isASCII }
}
