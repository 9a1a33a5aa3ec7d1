import Logging
import ZooKeeper

/// Everything in which the behaviour versions of the recipes differ. No other code in this module reads the version.
struct Behavior {
    fileprivate let client: ZooKeeperClient

    private var isV1: Bool { client.configuration.behaviorVersion == .v1 }
    private var includesV3: Bool { client.configuration.behaviorVersion.number >= 3 }
    private var includesV4: Bool { client.configuration.behaviorVersion.number >= 4 }

    // MARK: Timeouts

    /// Returns the timeout to use for the caller's `timeout`. The recipes reject one that is still negative.
    func timeout(_ timeout: Duration?) -> Duration? {
        // The rest of a deadline may be too short for a round trip, which would be mistaken for an outage.
        guard let timeout, timeout < .milliseconds(10), !isV1 else { return timeout }
        return .zero
    }

    /// Returns the time for a batch claim, which never waits for other workers. With zero, it fails without a request.
    ///
    /// - Parameter timeout: The result of ``timeout(_:)``.
    func claimLimit(_ timeout: Duration?, on path: NodePath) throws(LockError) -> Duration {
        if let timeout, timeout <= .zero, isV1 {
            let detail = "timeout must be greater than zero, but is \(timeout)"
            throw .session(ZooKeeperError(.invalidArgument, operation: "batch claim", path: path, detail: detail))
        }
        let waitsOnlyForFailover = timeout == .zero || (timeout == nil && !client.isServerResponding)
        return waitsOnlyForFailover ? responseLimit : timeout ?? client.configuration.requestTimeout
    }

    /// When a call that does not wait for other contenders stops waiting for the servers, if that can be before the
    /// request timeout.
    var responseDeadline: ContinuousClock.Instant? { isV1 ? nil : .now + responseLimit }

    /// How long a call that does not wait for other contenders waits for the servers. With zero, it fails without
    /// sending a request.
    var responseLimit: Duration {
        guard !isV1 else { return client.configuration.requestTimeout }
        // A failover fits in the pause that a holder tolerates.
        let left = max(client.sessionTimeout / 4, .seconds(1)) - client.silence
        // Without a session, a call sends nothing, and needs a moment to report a closed client or a rejected credential.
        return min(
            client.configuration.requestTimeout, max(left, client.currentSession == nil ? .milliseconds(50) : .zero))
    }

    /// Returns the error for a wait that timed out for another reason than a busy lock.
    ///
    /// - Parameter former: The error of `.v1`, if that does not report the cause.
    func error(
        forTimeout cause: @autoclosure () -> ZooKeeperError, formerly former: @autoclosure () -> LockError? = nil
    ) -> LockError {
        guard !isV1 else { return former() ?? .session(cause()) }
        var error = cause()
        error.isAlwaysThrown = true
        return .session(error)
    }

    /// Whether calls with timeouts stay in the client as soon as their lock's queue is long, before any has timed out.
    var avoidsLongQueues: Bool { !isV1 }

    /// Returns the limit on waiting calls that applies to a call. The default spares calls without a timeout, because a
    /// batch program starts all of its work at once and cannot shed any.
    func waitingLimit(hasTimeout: Bool) -> Int? {
        let limit = client.configuration.maximumWaitingCalls ?? (hasTimeout && includesV3 ? 10_000 : nil)
        return limit == .max ? nil : limit
    }

    /// Whether ``Overtime`` can be longer than a timeout of only a few round trips.
    var extendsShortTimeouts: Bool { includesV4 }

    // MARK: Cancellation and loss

    /// Whether calls leave a crowded queue early while deadlines keep cancelling them; see ``CancellationHistory``.
    var anticipatesCancellations: Bool { includesV4 }

    /// Whether a graceful shutdown ends the sequences that observe a recipe.
    var endsSequencesAtShutdown: Bool { includesV4 }

    /// Decides whether the work of a body that returned after its cancellation counts as done, and warns if it does.
    func acceptsCancelledWork(at path: NodePath) -> Bool {
        if includesV4 { return false }
        client.reportLimited(
            .warning,
            "a body returned after its cancellation, and its work counts as done although it may be partial; use the behaviour version v4",
            metadata: ["zookeeper.lock.path": "\(path)"])
        return true
    }

    /// Whether the turn after a lost or cancelled one gets a new znode, and so a larger `rawValue`.
    var fencesInterruptedTurns: Bool { includesV3 }

    /// Whether a candidate rejoins its election after the leader's work has thrown an error.
    var survivesLeaderErrors: Bool { includesV3 }

    /// Returns whether an election or a job retries after `error`, because an operator may still create the chroot.
    func waitsForChroot(after error: any Error) -> Bool {
        guard includesV3, case LockError.session(let cause) = error else { return false }
        return cause.code == .chrootMissing
    }

    /// Runs the wait of a method with untyped `throws`.
    @inline(__always) func untyped<Held>(_ wait: () async throws -> Held) async throws -> Held {
        do {
            return try await wait()
        } catch {
            throw untyped(error)
        }
    }

    /// A graceful shutdown ends a wait just before `cancelWhenGracefulShutdown` cancels the task, or just after. Both
    /// orders must give the same error.
    @inline(never) func untyped(_ error: any Error) -> any Error {
        guard !isV1, Task.isCancelled || ServiceShutdown.hasBegun else { return error }
        return error.isCancellation || (error as? LockError)?.category == .shuttingDown ? CancellationError() : error
    }

    /// Returns the error for the caller of a body that has thrown `error`.
    ///
    /// - Parameters:
    ///   - loss: Set if the lock was lost before the body ended.
    ///   - wasCancelled: Whether the body's task had been cancelled when it threw.
    @inline(never) func error(
        forBodyError error: any Error, loss: LockError?, wasCancelled: Bool, on path: NodePath
    ) -> any Error {
        if let loss, error.isCancellation { return loss }
        // The behaviour version `.v1` passes on all other errors unchanged.
        guard !isV1 else { return error }
        var isCallerStopping: Bool { Task.isCancelled || client.isShuttingDown || ServiceShutdown.hasBegun }
        // Database drivers and HTTP clients report a cancellation with errors of their own.
        let isStopped = wasCancelled && isCallerStopping
        // A cancellation must not hide the loss of a nested lock.
        let countsAsCancellation = isStopped && (error as? LockError)?.category != .lost
        // Unless this lock was lost or the error counts as a cancellation, the caller gets the body's error. However,
        // `untyped` may turn one that reports a cancellation or a shutdown into `CancellationError`.
        guard loss != nil || countsAsCancellation else { return untyped(error) }
        // The caller will not see the body's error, so log it unless it only repeats the cancellation or the loss.
        let repeatsLoss = loss != nil && error as? LockError == loss
        if !error.isCancellation, !repeatsLoss {
            client.reportLimited(
                .notice,
                loss == nil
                    ? "a body threw an error after it was cancelled" : "a body threw an error after its lock was lost",
                metadata: ["zookeeper.lock.path": "\(path)", "zookeeper.error": "\("\(error)".sanitized)"])
        }
        return loss ?? CancellationError()
    }

    // MARK: Run once

    /// Whether further calls stay in the client while one of them waits in the queue.
    var queuesOneWaiterForAResult: Bool { includesV3 }

    /// Like ``acceptsCancelledWork(at:)``, for a result.
    func acceptsCancelledResult(at path: NodePath) -> Bool { includesV3 && acceptsCancelledWork(at: path) }

    /// Whether a started computation continues when its caller is cancelled.
    var shieldsComputations: Bool { includesV4 }

    /// How long a call waits for its result to be stored, despite a cancellation or a loss.
    var storageWait: Duration? { includesV3 ? client.configuration.requestTimeout : nil }

    /// Returns whether a call returns its result although storing it has failed with `error`.
    func returnsUnstoredResult(after error: LockError) -> Bool {
        guard case .session(let cause) = error else { return false }
        return includesV4 || cause.code == .quotaExceeded
    }

    /// Whether a call accepts a result that was invalidated after the call began.
    var acceptsSupersededResults: Bool { includesV3 }

    /// Whether a result that cannot be decoded gives a `LockError` instead of a `DecodingError`.
    var explainsUndecodableResults: Bool { includesV3 }

    // MARK: Batch claims

    /// Whether an item that is released while the client closes counts as finished.
    var finishesItemsWhileClosing: Bool { includesV3 }

    /// Whether an item that cannot be the name of a znode is escaped instead of rejected.
    var escapesItems: Bool { includesV3 }

    // MARK: Nesting

    /// Whether a `Task { }` that the body of a read-write lock started waits for that lock like any other caller.
    var letsStartedTasksWait: Bool { !isV1 }
}

extension ZooKeeperClient {
    var behavior: Behavior { Behavior(client: self) }
}

extension Error {
    /// Whether the error only reports that the task was cancelled. This covers `CancellationError` and the errors that
    /// this library throws on cancellation.
    var isCancellation: Bool {
        switch self as any Error {
        case is CancellationError, ZooKeeperError.Code.cancelled, LockError.cancelled: true
        default: false
        }
    }
}
