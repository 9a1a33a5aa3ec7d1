import ZooKeeper

/// Spaces out a session's failed attempts to renew a path, because each can delay other contenders. It is a pure value.
struct RenewalSchedule: Sendable {
    private static let maximumPaths = 1024

    private var failures: [NodePath: (pause: Duration, end: Uptime)] = [:]

    func isDue(_ path: NodePath, at now: Uptime) -> Bool { failures[path].map { $0.end <= now } ?? true }

    /// Records the outcome of an attempt, and returns whether to warn the operator.
    mutating func record(_ outcome: PathRenewal.Outcome, of path: NodePath, at now: Uptime) -> Bool {
        var pause = failures[path].map { min($0.pause * 4, .seconds(3600)) } ?? .seconds(1)
        switch outcome {
        case .renewed, .unnecessary:
            failures[path] = nil
            return false
        case _ where !isDue(path, at: now): return false
        case .interrupted: pause = failures[path]?.pause ?? pause
        case .impossible: pause = max(pause, .seconds(60))
        case .postponed: pause = max(failures[path]?.pause ?? .zero, min(pause, .seconds(60)))
        case .busy: break
        }
        if failures.count == Self.maximumPaths { _ = failures.popFirst() }
        failures[path] = (pause, now + pause)
        return outcome != .interrupted && outcome != .postponed && pause > .seconds(1)
    }
}
