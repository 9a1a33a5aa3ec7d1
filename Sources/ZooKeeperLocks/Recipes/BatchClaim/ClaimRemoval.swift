import Locking
import Logging
import ZooKeeper

/// Gives one item back. Tries again after lost connections, until the item is free or the session is over.
struct ClaimRemoval: Sendable {
    var client: ZooKeeperClient
    var session: Session
    var paths: ClaimPaths
    /// The version of the record.
    var version: Int32
    /// Whether to remove the record as well, because no work was begun or all of it was finished.
    var cleanly: Bool
    /// The token of the item; `nil` if the answer to the claim was lost.
    var token: FencingToken?
    /// Set if the answer to the claim was lost. The claim may still reach the servers.
    var looksTwice = false

    /// How long a caller waits for removals. They go on in the background after that.
    static let patience = Duration.seconds(1)
    /// The number of removals that are under way at the same time.
    private static let width = 256

    /// Gives several items back.
    ///
    /// - Parameter done: Called once, when the last removal has ended.
    static func start(_ removals: [ClaimRemoval], _ done: @escaping @Sendable () -> Void = {}) {
        let first = removals.prefix(width)
        guard !first.isEmpty else { return done() }
        let rest = Array(removals.dropFirst(width))
        let count = Countdown(first.count)
        for removal in first {
            removal.start { if count.step() { start(rest, done) } }
        }
    }

    /// - Parameter done: Called once.
    func start(_ done: @escaping @Sendable () -> Void = {}) {
        submit(paths.end(version, cleanly: cleanly), done)
    }

    private func submit(_ operations: [Transaction.Operation], _ done: @escaping @Sendable () -> Void) {
        let deadline = ContinuousClock.now + client.configuration.requestTimeout
        session.submit(.commit(operations), deadline: deadline) { result in
            guard case .failure(let failure) = result else { return done() }
            answered(failure, operations, done)
        }
    }

    private func answered(
        _ failure: RequestFailure, _ operations: [Transaction.Operation], _ done: @escaping @Sendable () -> Void
    ) {
        switch (failure.code, failure.failedOperation) {
        case (.noNode, 0):
            guard looksTwice else { return removeClaimLeftAlone(done) }
            var second = self
            second.looksTwice = false
            TimerThread.shared.schedule(at: .now + session.timeout / 3) { [second] in second.start() }
            done()
        // Somebody has deleted the claim by hand, and another owner may have claimed the item since. That claim must
        // stay.
        case (.noNode, 2): submit(Array(operations[..<2]), done)
        case (.noNode, _), (.badVersion, _), (.notEmpty, _): submit(Array(operations[..<1]), done)
        case (.connectionLost, _), (.requestTimedOut, _): submit(operations, done)
        case (let code, _) where code.isBusy:
            TimerThread.shared.schedule(at: .now + .milliseconds(100)) { submit(operations, done) }
        default:
            if !failure.isTransient {
                client.configuration.logger.report(
                    .error, "a claim could not be given back; it stays until the session ends",
                    metadata: ["zookeeper.lock.node": "\(paths.claim)", "zookeeper.lock.error": "\(failure.code)"])
            }
            done()
        }
    }
}

extension ClaimRemoval {
    /// Deletes the claim if somebody has deleted the record and the mark by hand. The claim would otherwise block the
    /// item until the session ends.
    private func removeClaimLeftAlone(_ done: @escaping @Sendable () -> Void) {
        let deadline = ContinuousClock.now + client.configuration.requestTimeout
        @Sendable func ended(_ result: RequestResult) {
            guard case .failure(let failure) = result, failure.isTransient || failure.outcomeIsUnknown else {
                return done()
            }
            if case .ended = session.link { return done() }
            TimerThread.shared.schedule(at: .now + .milliseconds(100)) { start(done) }
        }
        session.submit(.exists(paths.claim, watch: nil), deadline: deadline) { result in
            guard case .success(.stat(let stat)) = result else { return ended(result) }
            // Usually an earlier attempt has removed all three, and its answer was lost.
            guard stat.czxid == token?.rawValue else { return done() }
            session.submit(.delete(paths.claim, version: nil), deadline: deadline) { ended($0) }
        }
    }
}

/// Counts down the removals that are still under way.
private final class Countdown: Sendable {
    private let rest: Locked<Int>

    init(_ count: Int) { rest = Locked(count) }

    /// Returns whether that was the last one.
    func step() -> Bool {
        rest.withLock { rest in
            rest -= 1
            return rest == 0
        }
    }
}
