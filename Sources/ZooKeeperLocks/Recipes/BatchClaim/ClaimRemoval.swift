import Locking
import Logging
import ZooKeeper

/// Releases one item. Retries after connection loss until the item is free or the session has ended.
struct ClaimRemoval: Sendable {
    var client: ZooKeeperClient
    var session: Session
    var paths: ClaimPaths
    /// The version of the record.
    var version: Int32
    /// Whether to delete the record too, because the work was either finished or never started.
    var cleanly: Bool
    /// The item's fencing token, or `nil` if the response to the claim was lost.
    var token: FencingToken?
    /// Whether to repeat the removal later if the marker is missing. A claim whose response was lost may still reach
    /// the server.
    var retriesIfMarkerIsMissing = false
    /// How often the record could not be deleted because it had another child.
    var blockedAttempts = 0

    /// How long a caller waits for removals before they continue in the background.
    static let waitTimeout = Duration.seconds(1)
    /// The maximum number of concurrent removals.
    private static let maximumInFlight = 256

    /// With pauses that double from 20 ms, these attempts take about five seconds.
    private static let maximumBlockedAttempts = 8

    /// Releases several items.
    ///
    /// - Parameter done: Called once, when the last removal has finished.
    static func start(_ removals: [ClaimRemoval], _ done: @escaping @Sendable () -> Void = {}) {
        let first = removals.prefix(maximumInFlight)
        guard !first.isEmpty else { return done() }
        let remaining = Array(removals.dropFirst(maximumInFlight))
        let count = Countdown(first.count)
        for removal in first {
            removal.start { if count.decrement() { start(remaining, done) } }
        }
    }

    /// - Parameter done: Called once.
    func start(_ done: @escaping @Sendable () -> Void = {}) {
        submit(paths.release(version, cleanly: cleanly), done)
    }

    private func submit(_ operations: [Transaction.Operation], _ done: @escaping @Sendable () -> Void) {
        let deadline = ContinuousClock.now + client.configuration.requestTimeout
        session.submitCounted(.commit(operations), deadline: deadline) { result in
            if case .failure(let failure) = result { return handleFailure(failure, operations, done) }
            operations.count == 1 ? removeOrphanedClaim(done) : done()
        }
    }

    private func handleFailure(
        _ failure: RequestFailure, _ operations: [Transaction.Operation], _ done: @escaping @Sendable () -> Void
    ) {
        switch (failure.code, failure.failedOperation) {
        case (.noNode, 0):
            guard retriesIfMarkerIsMissing else { return removeOrphanedClaim(done) }
            var second = self
            second.retriesIfMarkerIsMissing = false
            TimerThread.shared.schedule(at: .now + session.timeout / 3) { [second] in second.start() }
            done()
        // The claim was deleted manually, and another owner may have claimed the item since. Retry without deleting the
        // claim.
        case (.noNode, 2): submit(Array(operations[..<2]), done)
        // The record was deleted or changed, so the claim may belong to another owner. Delete the marker, then check.
        case (.noNode, _), (.badVersion, _): submit(Array(operations[..<1]), done)
        // The leader counts the marker of an ended session as a child until it has applied the end of that session. If
        // the child remains, free the item and leave its record.
        case (.notEmpty, _):
            var next = self
            next.blockedAttempts += 1
            next.cleanly = blockedAttempts < Self.maximumBlockedAttempts
            TimerThread.shared.schedule(at: .now + .milliseconds(20 << blockedAttempts)) { [next] in next.start(done) }
        case (.connectionLost, _), (.requestTimedOut, _): submit(operations, done)
        case (let code, _) where code.isBusy:
            TimerThread.shared.schedule(at: .now + .milliseconds(100)) { submit(operations, done) }
        default:
            if !failure.isTransient {
                client.configuration.logger.report(
                    .error, "failed to release a claimed item; it remains claimed until the session ends",
                    metadata: ["zookeeper.lock.node": "\(paths.claim)", "zookeeper.lock.error": "\(failure.code)"])
            }
            done()
        }
    }
}

extension ClaimRemoval {
    /// Deletes the claim if its record or marker was deleted or changed manually. The claim would otherwise block the
    /// item until the session ends.
    private func removeOrphanedClaim(_ done: @escaping @Sendable () -> Void) {
        let deadline = ContinuousClock.now + client.configuration.requestTimeout
        @Sendable func ended(_ result: RequestResult) {
            guard case .failure(let failure) = result, failure.isTransient || failure.outcomeIsUnknown else {
                return done()
            }
            if case .ended = session.connectionStatus { return done() }
            TimerThread.shared.schedule(at: .now + .milliseconds(100)) { start(done) }
        }
        session.submit(.exists(paths.claim, watch: nil), deadline: deadline) { result in
            guard case .success(.stat(let stat)) = result else { return ended(result) }
            // Delete only our own claim. Usually an earlier attempt deleted all three znodes, but its response was
            // lost.
            guard stat.czxid == token?.rawValue else { return done() }
            session.submitCounted(.delete(paths.claim, version: nil), deadline: deadline) { ended($0) }
        }
    }
}

/// Counts the removals that are still in flight.
private final class Countdown: Sendable {
    private let remaining: Locked<Int>

    init(_ count: Int) { remaining = Locked(count) }

    /// Decrements the count, and returns whether it has reached zero.
    func decrement() -> Bool {
        remaining.withLock { remaining in
            remaining -= 1
            return remaining == 0
        }
    }
}
