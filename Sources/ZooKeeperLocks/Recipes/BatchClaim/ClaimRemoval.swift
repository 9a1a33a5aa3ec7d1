import Logging
import ZooKeeper
import _ZooKeeperMutex

/// Releases one item. Retries after connection loss until the item is free or the session has ended.
struct ClaimRemoval: Sendable {
    var logger: Logger
    var requestTimeout: Duration
    var session: Session
    var paths: ClaimPaths
    /// The version of the record.
    var version: Int32
    /// Whether to delete the record too, because the work was either finished or never started.
    var cleanly: Bool
    /// The item's fencing token, or `nil` if the response to the claim was lost.
    var token: FencingToken?
    /// Whether the outcome of the claim is unknown, so that a missing receipt may still be created.
    var claimMayArriveLate = false
    /// The number of writes to an orphaned claim whose outcome is unknown.
    var lostWrites: Int32 = 0
    /// How often the record could not be deleted because it had another child.
    var blockedAttempts = 0

    /// How long a caller waits for removals that record no finished work.
    static let waitTimeout = Duration.seconds(1)

    /// How long a removal waits for others with which to share its transaction.
    private static let groupWaitLimit: Duration = .milliseconds(100)
    /// With pauses that double from 20 ms, these attempts take about five seconds.
    private static let maximumBlockedAttempts = 8
    private static let firstBlockedPause = Duration.milliseconds(20)
    /// The pause before a retry that a server might otherwise reject again immediately.
    private static let retryPause = Duration.milliseconds(100)

    /// Releases items of one session in shared transactions. A shutdown waits for that. Calls `done` once, after the last
    /// removal.
    ///
    /// - Parameter mayWait: Whether a single removal may wait for others, and so be overtaken by later requests.
    static func start(_ removals: [ClaimRemoval], mayWait: Bool = false, _ done: @escaping @Sendable () -> Void = {}) {
        guard let first = removals.first else { return done() }
        let session = first.session
        let endCleanup = session.delayShutdownForCleanup(recordsWork: removals.contains(where: \.cleanly))
        let count = Countdown(removals.count)
        let finishOne: @Sendable () -> Void = {
            guard count.decrement() else { return }
            endCleanup()
            done()
        }
        let writes = removals.map { $0.write(finishOne) }
        let releases = session.services.claimReleases
        if mayWait, writes.count == 1 {
            let (write, handler) = writes[0]
            let isWaiting = releases.submit(write, in: session, timeout: first.requestTimeout, handler: handler)
            guard isWaiting else { return }
            // A server that has stopped responding can still record finished work.
            TimerThread.shared.schedule(at: .now + groupWaitLimit) { releases.flush(first.paths.record, in: session) }
        } else {
            releases.send(writes, in: session, timeout: first.requestTimeout)
        }
    }

    /// Returns the first attempt of the release. Any further one is a transaction of its own.
    private func write(_ done: @escaping @Sendable () -> Void) -> GroupCommitDriver.Submission {
        let operations = paths.release(version, cleanly: cleanly)
        let handler: GroupCommitDriver.Handler = { result in
            if case .failure(let failure) = result { handleFailure(failure, operations, done) } else { done() }
        }
        return (QueueWrite(path: paths.record, kind: .joinedOnly, joining: .init(after: operations)), handler)
    }

    func start() { Self.start([self]) }

    /// - Parameter done: Called once.
    private func submitRelease(_ done: @escaping @Sendable () -> Void) {
        submit(paths.release(version, cleanly: cleanly), done)
    }

    /// Releases the item if a server executes its abandoned claim after all.
    func startIfClaimArrives() {
        var removal = self
        removal.claimMayArriveLate = false
        session.abandonCreate(of: paths.receipt, deletes: false) { [removal] _ in removal.start() }
    }

    private func submit(_ operations: [Transaction.Operation], _ done: @escaping @Sendable () -> Void) {
        let deadline = RequestDeadline.keepingPlace(after: requestTimeout)
        session.submitCounted(.commit(operations), deadline: deadline) { result in
            if case .failure(let failure) = result { return handleFailure(failure, operations, done) }
            let deletedOnlyReceipt = operations.count == 1
            if deletedOnlyReceipt { removeOrphanedClaim(done) } else { done() }
        }
    }

    /// Decides how to continue after a release has failed.
    ///
    /// A release has three operations, in this order:
    ///
    /// 1. It deletes the receipt, so that a repetition fails.
    /// 2. It deletes or checks the record of the item's attempts, at the version that our claim wrote.
    /// 3. It deletes the claim, which keeps other workers from the item and has the same path for every owner.
    ///
    /// - Parameter operations: The operations that were sent. A retry can omit the last one or two.
    private func handleFailure(
        _ failure: RequestFailure, _ operations: [Transaction.Operation], _ done: @escaping @Sendable () -> Void
    ) {
        switch (failure.code, failure.failedOperation) {
        // The receipt has already been deleted, or the transaction that creates it has not been executed.
        case (.noNode, ClaimPaths.ReleaseIndex.receipt):
            guard claimMayArriveLate else { return removeOrphanedClaim(done) }
            startIfClaimArrives()
            done()
        // The claim was deleted manually, and another owner may have claimed the item since. Retry without that delete.
        case (.noNode, ClaimPaths.ReleaseIndex.claim): submit(Array(operations[..<ClaimPaths.ReleaseIndex.claim]), done)
        // The record was deleted or changed, so the claim may belong to another owner. Delete only the receipt, after
        // which `submit` deletes the claim if it is still ours.
        case (.noNode, _), (.badVersion, _): submit(Array(operations[...ClaimPaths.ReleaseIndex.receipt]), done)
        // The record has another child. The leader counts the receipt of an ended session as one until it has applied
        // the end of that session. If the child remains, free the item and leave its record.
        case (.notEmpty, _):
            var next = self
            next.blockedAttempts += 1
            next.cleanly = blockedAttempts < Self.maximumBlockedAttempts
            let pause = Self.firstBlockedPause * (1 << blockedAttempts)
            TimerThread.shared.schedule(at: .now + pause) { [next] in
                next.submitRelease(done)
            }
        case (.connectionLost, _), (.requestTimedOut, _): submit(operations, done)
        case (let code, _) where code.isBusy:
            TimerThread.shared.schedule(at: .now + Self.retryPause) { submit(operations, done) }
        default:
            // The remaining transient failures mean that the session has ended, which frees the item.
            if !failure.isTransient {
                logger.report(
                    .error, "failed to release a claimed item; it remains claimed until the session ends",
                    metadata: ["zookeeper.lock.node": "\(paths.claim)", "zookeeper.lock.error": "\(failure.code)"])
            }
            done()
        }
    }
}

extension ClaimRemoval {
    /// Deletes the claim if its record or receipt was deleted or changed manually. The claim would otherwise block the
    /// item until the session ends.
    ///
    /// The delete may be executed late, when another worker has created a claim at the same path. A normal release is
    /// safe from that because it also deletes our uniquely named receipt, but none is left here. The delete therefore
    /// requires a version that the other claim cannot have: a claim starts at version 0, and each of our lost writes
    /// can raise it by one.
    private func removeOrphanedClaim(_ done: @escaping @Sendable () -> Void) {
        let deadline = RequestDeadline.keepingPlace(after: requestTimeout)
        @Sendable func retryOrFinish(_ result: RequestResult, retry: ClaimRemoval) {
            guard case .failure(let failure) = result, failure.mayBeRetried else {
                return done()
            }
            if case .ended = session.connectionStatus { return done() }
            TimerThread.shared.schedule(at: .now + Self.retryPause) { retry.submitRelease(done) }
        }
        session.submit(.exists(paths.claim, watch: nil), deadline: deadline) { result in
            guard case .success(.stat(let stat)) = result else { return retryOrFinish(result, retry: self) }
            // Delete only our own claim. Usually an earlier attempt deleted all three znodes but lost its response.
            guard stat.czxid == token?.rawValue else { return done() }
            // Until our claim has a version that no other claim can have, write to it to raise its version.
            let isDelete = stat.version > lostWrites
            let request: Request =
                isDelete ? .delete(paths.claim, version: stat.version) : .set(paths.claim, data: [], version: nil)
            session.submitCounted(request, deadline: deadline) { result in
                guard case .failure(let failure) = result, failure.code != .badVersion else {
                    // The claim has been changed or deleted, so read it again to decide the next step.
                    return removeOrphanedClaim(done)
                }
                var next = self
                if failure.outcomeIsUnknown, !isDelete { next.lostWrites += 1 }
                retryOrFinish(result, retry: next)
            }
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
