/// Why a cron expression is invalid.
package struct CronError: Error {
    package let message: String
    /// Whether the expression is well-formed, but matches no date. Kubernetes users write that to suspend a schedule.
    package var neverMatches = false
}

/// The syntax of one of the five fields of a cron expression.
struct CronField: Sendable {
    static let minute = CronField(name: "minute", range: 0...59)
    static let hour = CronField(name: "hour", range: 0...23)
    static let day = CronField(name: "day-of-month", range: 1...31)
    static let month = CronField(
        name: "month", range: 1...12,
        names: [
            "january", "february", "march", "april", "may", "june", "july", "august", "september", "october",
            "november",
            "december",
        ])
    static let weekday = CronField(
        name: "day-of-week", range: 0...6,
        names: ["sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"], aliasOfZero: 7)

    let name: String
    let range: ClosedRange<Int>
    /// The first three letters of each name are valid too.
    var names: [String] = []
    var aliasOfZero: Int?

    /// Kubernetes accepts `?` in place of `*`.
    static func isWildcard(_ text: Substring) -> Bool { text == "*" || text == "?" }

    /// Returns the values of a list such as `1,10-20/5`, in ascending order. There is at least one.
    func values(_ list: Substring) throws(CronError) -> [Int] {
        var values: Set<Int> = []
        for item in list.split(separator: ",", omittingEmptySubsequences: false) {
            let parts = item.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false)
            let bounds = try bounds(parts[0], hasStep: parts.count == 2)
            guard let step = parts.count == 2 ? Self.number(parts[1]) : 1, (1...range.count).contains(step) else {
                throw error(item, "use a step from 1 to \(range.count)")
            }
            for value in stride(from: bounds.lowerBound, through: bounds.upperBound, by: step) {
                values.insert(value == aliasOfZero ? 0 : value)
            }
        }
        return values.sorted()
    }

    func error(_ text: Substring, _ advice: String) -> CronError {
        let found = text.isEmpty ? "an empty value" : "'\(text)'"
        return CronError(message: "the \(name) field of the cron expression has \(found); \(advice)")
    }

    /// Returns the range of an item without its step, which is a wildcard, a single value or a range such as `10-20`.
    private func bounds(_ text: Substring, hasStep: Bool) throws(CronError) -> ClosedRange<Int> {
        if Self.isWildcard(text) { return range }
        let ends = text.split(separator: "-", maxSplits: 1, omittingEmptySubsequences: false)
        let first = try value(ends[0], in: text)
        guard ends.count == 2 else {
            // A single value with a step, such as `5/15`, continues to the end of the field. Sunday as 7 is beyond
            // that.
            return first...(hasStep ? max(first, range.upperBound) : first)
        }
        let last = try value(ends[1], in: text)
        if first <= last { return first...last }
        // Sunday is both 0 and 7, so a range such as `fri-sun` is ascending too.
        guard last == 0, let aliasOfZero else {
            throw error(text, "a range must be ascending, so use a list of two ranges")
        }
        return first...aliasOfZero
    }

    private func value(_ text: Substring, in item: Substring) throws(CronError) -> Int {
        if let index = names.firstIndex(where: { [$0, String($0.prefix(3))].contains(text.lowercased()) }) {
            return range.lowerBound + index
        }
        if let value = Self.number(text), range.contains(value) || value == aliasOfZero { return value }
        let alternative = names.first.map { " or names such as \($0.prefix(3))" } ?? ""
        throw error(item, "use numbers from \(range.lowerBound) to \(aliasOfZero ?? range.upperBound)\(alternative)")
    }

    private static func number(_ text: Substring) -> Int? { text.allSatisfy(\.isNumber) ? Int(text) : nil }
}
