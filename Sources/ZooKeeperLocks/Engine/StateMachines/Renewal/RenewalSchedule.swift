import ZooKeeper

/// Spaces out a session's failed attempts to renew a path, because each can delay other contenders. It is a pure value.
struct RenewalSchedule: Sendable {
    private static let maximumPaths = 1024

    private var failures: [NodePath: (pause: Duration, end: Uptime)] = [:]

    func isDue(_ path: NodePath, at now: Uptime) -> Bool { failures[path].map { $0.end <= now } ?? true }

    /// Records the outcome of an attempt to renew `path`, and returns whether to warn the operator. A failed attempt
    /// can delay other contenders, so a pause follows it.
    mutating func record(_ outcome: PathRenewal.Outcome, of path: NodePath, at now: Uptime) -> Bool {
        // The pause starts at a second, and quadruples with each failure up to an hour.
        var pause = failures[path].map { min($0.pause * 4, .seconds(3600)) } ?? .seconds(1)
        switch outcome {
        case .renewed, .unnecessary:
            failures[path] = nil
            return false
        // Calls that wait for a renewal ignore the pause, and their attempts do not extend it.
        case _ where !isDue(path, at: now): return false
        // A temporary error says nothing about the path, so the pause does not grow.
        case .interrupted: pause = failures[path]?.pause ?? pause
        // An operator must act first, so an early retry would be useless.
        case .impossible: pause = max(pause, .seconds(60))
        // The attempt ended before it joined the queue, and has delayed no call, so the pause grows only up to a
        // minute.
        case .postponed: pause = max(failures[path]?.pause ?? .zero, min(pause, .seconds(60)))
        case .busy: break
        }
        if failures.count == Self.maximumPaths { _ = failures.popFirst() }
        failures[path] = (pause, now + pause)
        let isHarmless = outcome == .interrupted || outcome == .postponed
        // The pause is still a second if a first attempt has found the queue busy, which is no reason for a warning.
        return !isHarmless && pause > .seconds(1)
    }
}
