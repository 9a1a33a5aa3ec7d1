import ZooKeeper

/// Reports that a body did not start, because its grant was returned first. This error never reaches the application.
struct ReturnedGrant: Error {
    /// The end of the call's timeout, or `nil` if the next attempt gets the same timeout.
    var deadline: Uptime?

    /// Runs `attempt`, which acquires a lock and runs a body, until that body starts. After the timeout, it only tries.
    @inline(__always) static func retrying<R>(
        _ timeout: Duration?, isolation: isolated (any Actor)?,
        _ attempt: (_ timeout: Duration?) async throws -> sending R
    ) async throws -> sending R {
        var timeout = timeout
        while true {
            do { return try await attempt(timeout) } catch { try shorten(&timeout, after: error) }
        }
    }

    /// Rethrows any other error. The most common methods call this in their own loops, which saves each waiter a frame.
    @inline(never) static func shorten(_ timeout: inout Duration?, after error: any Error) throws {
        // A cast that fails costs much more than this comparison.
        guard type(of: error) == Self.self, let returned = error as? Self else { throw error }
        if let deadline = returned.deadline { timeout = timeout.map { max(min($0, deadline - .now), .zero) } }
    }
}
