import Testing

/// An error indicating that the condition of a `waitUntil` call was still false at its deadline.
package struct ConditionTimedOut: Error, CustomStringConvertible {
    let limit: Duration
    let location: SourceLocation

    package var description: String { "the condition at \(location) was still false after \(limit)" }
}

/// Polls `condition` until it is true. Use this for state that has no event to await.
///
/// A check in progress is not interrupted. If it hangs, the time limit of the test's trait ends it.
///
/// - Throws: ``ConditionTimedOut`` after `limit`, `CancellationError`, or any error thrown by `condition`.
package nonisolated(nonsending) func waitUntil(
    within limit: Duration = .seconds(120), every interval: Duration = .milliseconds(2),
    sourceLocation: SourceLocation = #_sourceLocation, _ condition: nonisolated(nonsending) () async throws -> Bool
) async throws {
    let deadline = ContinuousClock.now + limit
    while true {
        // Read the clock first, so that a stall after the check cannot cause a timeout.
        let isLastCheck = ContinuousClock.now >= deadline
        if try await condition() { return }
        if isLastCheck { throw ConditionTimedOut(limit: limit, location: sourceLocation) }
        try await Task.sleep(until: min(.now + interval, deadline))
    }
}
