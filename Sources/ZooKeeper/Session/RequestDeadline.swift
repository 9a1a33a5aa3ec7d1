/// When a request times out, and whether a backlog can postpone that.
///
/// A request that times out in a backlog starts again at the back if it is repeated, and may never be sent while the load
/// lasts. Its contender would block other clients for just as long. Such a request therefore keeps its place.
package struct RequestDeadline: Sendable {
    /// When the request times out, unless the session is connected and has a backlog.
    package let due: Uptime
    /// When it times out even then.
    private let latest: Uptime

    /// How soon a postponed request is checked again, so that it times out once the backlog or the connection has ended.
    private static let postponement: Duration = .seconds(1)

    /// Returns the deadline of a request whose timeout ends a call, or that is not repeated, or not immediately.
    package static func firm(at end: ContinuousClock.Instant) -> RequestDeadline {
        let end = Uptime(end)
        return RequestDeadline(due: end, latest: end)
    }

    package static func firm(after timeout: Duration) -> RequestDeadline {
        let end = Uptime.now + timeout
        return RequestDeadline(due: end, latest: end)
    }

    /// Returns the deadline of a request that the library would only repeat after a timeout.
    ///
    /// Something else must limit the number of such requests, or remove them when their calls end.
    package static func keepingPlace(after timeout: Duration) -> RequestDeadline {
        let now = Uptime.now
        return RequestDeadline(due: now + timeout, latest: now + .unlimited)
    }

    /// Returns this deadline, limited by that of the request's call.
    package func limited(by end: ContinuousClock.Instant?) -> RequestDeadline {
        guard let end = end.map(Uptime.init) else { return self }
        return RequestDeadline(due: min(due, end), latest: min(latest, end))
    }

    /// Returns the new deadline of an overdue request in a backlog, or `nil` if the request must time out.
    func postponed(at now: Uptime) -> RequestDeadline? {
        guard now < latest else { return nil }
        return RequestDeadline(due: min(now + Self.postponement, latest), latest: latest)
    }
}
