import ZooKeeper

/// Decides which lost locks get a warning of their own. It is a pure value, with no clock or I/O.
///
/// Each group has its own allowance, so that the thousands of keys of one keyed lock cannot hide another lock's loss.
struct LossLogLimiter {
    struct Group: Hashable, Sendable {
        var recipe: RecipeKind
        var name: String?
    }

    /// What a summary counts. Unlike a group, it has a fixed number of values.
    struct Kind: Hashable, Sendable {
        var recipe: RecipeKind
        var cause: LossCause
    }

    enum Verdict: Hashable, Sendable {
        case log
        /// The loss is only counted. The caller must take a summary later if it is the first since the last summary.
        case count(isFirst: Bool)
    }

    static let window = Duration.seconds(10)
    static let limitPerGroup = 10
    static let limit = 100

    private var windowEnd: Uptime?
    private var logged: [Group: Int] = [:]
    private var loggedTotal = 0
    private var counted: [Kind: Int] = [:]

    /// Decides whether a lost lock gets a warning of its own. Each window of time allows a limited number of them, both
    /// in total and for each group. Further losses are only counted, so that a later summary can report them together.
    mutating func record(_ cause: LossCause, in group: Group, at now: Uptime) -> Verdict {
        let needsNewWindow = windowEnd.map { $0 <= now } ?? true
        if needsNewWindow {
            windowEnd = now + Self.window
            logged = [:]
            loggedTotal = 0
        }
        guard loggedTotal < Self.limit, logged[group, default: 0] < Self.limitPerGroup else {
            let isFirstSinceSummary = counted.isEmpty
            counted[Kind(recipe: group.recipe, cause: cause), default: 0] += 1
            return .count(isFirst: isFirstSinceSummary)
        }
        logged[group, default: 0] += 1
        loggedTotal += 1
        return .log
    }

    /// Returns how many losses had no warning since the last call.
    mutating func takeSummary() -> [Kind: Int] {
        defer { counted = [:] }
        return counted
    }
}
