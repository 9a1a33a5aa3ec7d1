/// The yearly changes of a time zone in POSIX notation, such as `CET-1CEST,M3.5.0,M10.5.0/3`. Times are seconds since 1970.
struct ZoneRule: Sendable {
    private struct Change: Sendable {
        enum Day {
            /// The fifth week stands for the last one, and weekday 0 for Sunday.
            case weekday(Int, week: Int, month: Int)
            /// From 1, without counting 29 February.
            case julian(Int)
            case fromZero(Int)
        }

        let day: Day
        /// Seconds since midnight on the clock that applies before the change.
        let time: Int
    }

    private let standardOffset: Int
    private let summer: (offset: Int, start: Change, end: Change)?

    init?(_ text: String) {
        let parts = text.split(separator: ",")
        guard let zones = parts.first else { return nil }
        // Only a name in angle brackets can contain digits or signs.
        let outsideBrackets = zones.split(separator: "<").map { part -> Substring in
            guard let end = part.firstIndex(of: ">") else { return part }
            return part[part.index(after: end)...]
        }
        // POSIX counts offsets westwards.
        let numbers: [Substring] = outsideBrackets.flatMap { $0.split(whereSeparator: \.isLetter) }
        let offsets = numbers.compactMap(Self.seconds).map { -$0 }
        guard let standard = offsets.first else { return nil }
        standardOffset = standard
        guard parts.count == 3, let start = Self.change(parts[1]), let end = Self.change(parts[2]) else {
            guard parts.count == 1 else { return nil }
            summer = nil
            return
        }
        summer = (offsets.dropFirst().first ?? standard + 3600, start, end)
    }

    /// Returns the offset in seconds east of UTC, as set by the latest change at or before `time`.
    func offset(at time: Int64) -> Int {
        guard let summer else { return standardOffset }
        let secondsPerYear: Int64 = 31_556_952
        let approximateYear = 1970 + Int(time / secondsPerYear)
        var latest = (time: Int64.min, offset: standardOffset)
        // A zone with permanent summer time starts it again at the instant at which it ends, so a later year wins a tie.
        for year in approximateYear - 2...approximateYear + 1 {
            let start = Self.localTime(of: summer.start, in: year) - Int64(standardOffset)
            let end = Self.localTime(of: summer.end, in: year) - Int64(summer.offset)
            if start <= time, start >= latest.time { latest = (start, summer.offset) }
            if end <= time, end >= latest.time { latest = (end, standardOffset) }
        }
        return latest.offset
    }

    private static func localTime(of change: Change, in year: Int) -> Int64 {
        let day: Int
        switch change.day {
        case .fromZero(let number): day = firstDay(ofMonth: 1, in: year) + number
        case .julian(let number) where number < 60: day = firstDay(ofMonth: 1, in: year) + number - 1
        case .julian(let number): day = firstDay(ofMonth: 3, in: year) + number - 60
        case .weekday(let weekday, let week, let month):
            let first = firstDay(ofMonth: month, in: year)
            // 1 January 1970 was a Thursday.
            let daysUntilWeekday = ((weekday - 4 - first) % 7 + 7) % 7
            let candidate = first + daysUntilWeekday + (week - 1) * 7
            day = candidate < firstDay(ofMonth: month + 1, in: year) ? candidate : candidate - 7
        }
        return Int64(day) * 86_400 + Int64(change.time)
    }

    /// Returns the number of days since 1970. Month 13 is the next year's January.
    private static func firstDay(ofMonth month: Int, in year: Int) -> Int {
        // If years begin in March, the leap day is their last.
        let years = month < 3 ? year - 1 : year
        let months = month < 3 ? month + 9 : month - 3
        let daysUntil1970 = 719_468
        return years * 365 + years / 4 - years / 100 + years / 400 + (months * 153 + 2) / 5 - daysUntil1970
    }

    /// Parses a day with an optional time, such as `M10.5.0/3`, `J60` or `59`. The time defaults to 02:00.
    private static func change(_ text: Substring) -> Change? {
        let parts = text.split(separator: "/")
        let numbers = parts.first?.split { !$0.isNumber }.compactMap { Int16($0) }.map(Int.init) ?? []
        guard let time = parts.count > 1 ? seconds(parts[1]) : 7200 else { return nil }
        return switch (text.first, numbers.count) {
        case ("M", 3): Change(day: .weekday(numbers[2], week: numbers[1], month: numbers[0]), time: time)
        case ("J", 1): Change(day: .julian(numbers[0]), time: time)
        case (_, 1): Change(day: .fromZero(numbers[0]), time: time)
        default: nil
        }
    }

    /// Parses hours with optional minutes and seconds, such as `-3:30`.
    private static func seconds(_ text: Substring) -> Int? {
        let numbers = text.split(separator: ":").compactMap { Int16($0) }.map { abs(Int($0)) }
        guard !numbers.isEmpty else { return nil }
        let total = zip(numbers, [3600, 60, 1]).map(*).reduce(0, +)
        return text.first == "-" ? -total : total
    }
}
