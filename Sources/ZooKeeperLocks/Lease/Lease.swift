import Logging
public import ZooKeeper
import _ZooKeeperMutex

/// Ownership of a lock, from the grant until the lock is released or lost.
///
/// If a lease is deallocated without a call to ``release()``, the lock is released in the background. Unless the lease
/// was already lost, a warning is logged with the source location where the lock was acquired.
///
/// ## Cancellation after a loss
///
/// A body is cancelled before its lease expires. A holder starts to watch its znode only shortly after the grant, so a
/// very short body can finish without noticing that its lock was broken. After a loss, lock calls inside the body
/// return immediately, and an error that the body throws is logged and recorded in its span. The client also logs an
/// error if the body is still running when the lease has expired, and at least one second after its cancellation. You
/// do not need to release a lost lease, because the client deletes its znode once ``validUntil`` has passed.
///
/// A cancellation handler should not block, because the body and its child tasks may not stop until it returns. To
/// cancel a query, start a `Task` for an async call, or a thread for a blocking call, and let the body wait until the
/// query has ended. Inside a body, Swift 6.4's `withTaskCancellationShield` hides the cancellation, so shielded code
/// needs ``checkHeld()`` or fencing. A shield around `withLock` does not reach the body's task.
///
/// The client starts more threads if other holders' handlers are slow or blocked, and keeps five spare threads in case
/// the process reaches its thread limit. In the following cases, a body or its handler can still run after the lease
/// has expired, so only fencing or a watchdog protects the resource:
///
/// - A handler delays its own body. The handlers of a body and of its child tasks run one after another.
/// - Thousands of handlers block at the same time. Each needs its own thread, and on two idle cores the client can
///   start about 5,000 within the default stop margin.
/// - The handlers compete for the CPUs or for a mutex, and together need most of the stop margin.
/// - Handlers are slow or blocked, and the process cannot start a thread. After half of the stop margin (at most 0.3
///   s), all of its clients share the spare threads, so a few such handlers delay every other holder.
/// - Swift's cooperative pool has no free thread, and cannot get one. Every body is marked as cancelled, but a
///   suspended one cannot resume. A blocked cancellation handler can also occupy a thread of that pool. If the thread
///   limit outlasts half of the stop margin, Dispatch retries only once a second, and until then also delays the
///   handlers of one body for each task priority. If it blocks the delivery of ``events``, the cancellation follows
///   after another quarter of the stop margin (from 25 ms to 0.15 s).
/// - The body has child tasks, and the process cannot start a thread. Waking a sleeping child can then block, so that a
///   working sibling is not marked as cancelled. Call ``checkHeld()`` in such work.
public final class Lease: Sendable {
    /// The fencing token of this lease. It is larger than the token of every earlier holder of this lock, and of every
    /// earlier turn in this process. Pass it to the protected resource.
    public let fencingToken: FencingToken
    /// The znode that represents this lease. A ``downgrade()`` replaces it with a new znode.
    public var node: NodePath { contender.node }

    /// The contender that was granted the lock, or one turn on a shared contender.
    let holder: any LeaseHolder
    let origin: CallSite
    /// Set for a nested `withLock` of a reentrant lock. It is resolved when the nested lease is released, which does
    /// not release the lock.
    private let nestedRelease: Promise<Void>?
    private let deferral = ReleaseDeferral()

    /// Creates the lease of a contender, or of one turn on a shared contender.
    init(of holder: some LeaseHolder, token: FencingToken, file: String, line: Int) {
        fencingToken = token
        self.holder = holder
        origin = CallSite(file: file, line: line)
        nestedRelease = nil
        holder.trackHold(in: holder.contender.lockQueue.metrics, of: holder.contender.client)
    }

    /// Creates a nested lease that joins `lease`.
    init(joining lease: Lease, file: String, line: Int) {
        fencingToken = lease.fencingToken
        holder = lease.holder
        origin = CallSite(file: file, line: line)
        nestedRelease = Promise()
    }

    var contender: Contender { holder.contender }

    private var isReleased: Bool { nestedRelease?.current != nil || isLockReleased }

    /// Whether the lock itself was released, either by this lease or by the lease that it joined. A release that this
    /// lease has deferred counts too.
    var isLockReleased: Bool { holder.isReleased || deferral.isReleaseRequested }

    /// Keeps the lock until ``allowRelease()`` is called, even if this lease is released in the meantime.
    ///
    /// - Returns: `false` if the lease has already been released, in which case the call has no effect.
    func deferRelease() -> Bool { deferral.addUser() }

    /// Ends the lease for its users, after a successful call of ``deferRelease()``, which still keeps the lock.
    func requestDeferredRelease() { _ = deferral.requestRelease() }

    /// Balances a successful call of ``deferRelease()``.
    func allowRelease() {
        let mustRelease = deferral.removeUser()
        guard mustRelease else { return }
        let isPostponed = holder.leaveReleaseToWatchdogs()
        if !isPostponed { holder.requestRelease() }
    }

    /// Whether this lease joined another lease, and therefore ends when that lease does.
    var isNested: Bool { nestedRelease != nil }

    /// Returns the reason why the lease was lost, even if the loss has not been reported yet, or `nil` if it was not
    /// lost.
    ///
    /// - Parameter stage: The body's new stage, if it has changed. It is ignored for a nested lease, which counts as
    ///   part of the outer lease's body.
    func currentLoss(_ stage: BodyStage? = nil) -> LossReason? { holder.currentLoss(isNested ? nil : stage) }

    /// Ends the lease because a request has found its znode missing, and returns the error to throw.
    func recordDeletedNode() -> LockError {
        contender.endEarly(.nodeDeleted)
        return .lost(path, currentLoss() ?? .nodeDeleted, token: fencingToken)
    }

    deinit {
        guard nestedRelease == nil, !isLockReleased else { return }
        if currentLoss() == nil {
            contender.client.configuration.logger.report(
                .warning, "a lease was dropped without release(); releasing the lock now",
                metadata: origin.annotating(["zookeeper.lock.node": "\(node)"]))
        }
        // Release a lost lease too. Its session and znode may still exist, and a holder that was notified of a loss is
        // not expected to call `release()`.
        holder.requestRelease()
    }

    /// The path of the lock.
    public var path: NodePath { contender.path }

    /// The instant until which the lock is guaranteed to be held.
    ///
    /// While the client is connected, this instant is extended with each heartbeat. If the connection is lost, the
    /// lease lasts for about another half of the session timeout. The body of a `withLock` call is cancelled one
    /// stop margin (`ZooKeeperClient.Configuration.stopMargin`) before the lease expires.
    ///
    /// The ensemble keeps the session alive at least until this instant. It is calculated from the time when a quorum
    /// write was *sent*. Reads and pings never extend it, because a partitioned follower continues to respond to them
    /// long after the lock has been granted to another client.
    ///
    /// The guarantee assumes that the servers communicate promptly, because followers report active sessions only in
    /// their responses to the leader's pings. It also assumes that the local clock keeps running. Software inside a
    /// virtual machine cannot detect that the hypervisor has paused it, and restoring a checkpoint of a process, as
    /// CRIU does, sets its clock back.
    public var validUntil: ContinuousClock.Instant {
        holder.withHoldState(\.finalValidity)?.instant ?? contender.validUntil
    }

    /// Whether the lease is held right now.
    public var isHeld: Bool {
        currentLoss() == nil && !isReleased
    }

    /// Throws an error unless the lease is held. It only reads the clock, without suspending or using the network, so
    /// it is suitable for inner loops.
    ///
    /// - Throws: ``LockError/lost(_:_:token:)`` if the lease was lost or ``validUntil`` has passed;
    ///   ``LockError/released(_:)`` after a release.
    public func checkHeld() throws(LockError) {
        if let loss = currentLoss() { throw .lost(path, loss, token: fencingToken) }
        if isReleased { throw .released(path) }
    }

    /// Restarts the lease's `maximumHold` or `maximumTerm`, so that it limits the time between two reports.
    ///
    /// Call this method from the work itself, after each step. It only reads the clock, and has no effect after a loss.
    ///
    /// Work that stops reporting loses its lock even if every cooperative thread is blocked.
    public func reportProgress() { holder.recordProgress() }

    /// The latest request to release the lock (``DistributedLock/revoke(token:reason:)``), or `nil` if none has
    /// arrived. Reading it does not suspend or use the network, so it is suitable for inner loops. ``events`` reports
    /// each request as it arrives.
    public var revocation: RevocationRequest? {
        guard case .revocationRequested(let request) = contender.withHoldState(\.stickyEvent) else { return nil }
        return request
    }

    /// Verifies that the lock is held, with one quorum write that checks that this lease's znode exists.
    ///
    /// If this method returns normally, the lock was held at some point during the call. To ensure that it is held at
    /// the moment when a protected write takes effect, use ``guard(_:)``.
    ///
    /// - Throws: Any error thrown by ``checkHeld()``; ``LockError/cancelled(_:)`` if the calling task is cancelled;
    ///   ``LockError/session(_:)`` if no response arrives within the client's request timeout, including any
    ///   reconnections.
    public func proveHeld() async throws(LockError) {
        try checkHeld()
        let result = await contender.verifyHeld()
        try checkHeld()
        guard case .failure(let failure) = result else { return }
        throw failure.code == .cancelled
            ? .cancelled(path) : .session(failure.error(operation: "check", path: node))
    }

    /// Returns a copy of `transaction` that commits only if this lease's znode still exists. Use it to protect data
    /// that is stored in ZooKeeper itself.
    ///
    /// This is the strictest form of protection. Even a holder that is paused in the middle of the transaction cannot
    /// write after its znode has been deleted. Such a transaction fails with `noNode`, and the failed operation is the
    /// last one. A ``MultiLock`` appends a check for each of its znodes, and the failed operation is one of those.
    ///
    /// If the tasks of the process take turns, they share one znode, so the check may not detect that the turn has
    /// passed to another task; see <doc:Overload#Per-process-fairness>.
    public func `guard`(_ transaction: Transaction) -> Transaction {
        var guarded = transaction
        for node in contender.nodes { guarded.check(node) }
        return guarded
    }

    /// A stream of the lease's future events. If a revocation has already been requested, the stream starts with the
    /// latest request. The stream finishes when the lease ends. Each access returns a new, independent stream.
    public var events: AsyncStream<LeaseEvent> { holder.events() }

    /// Releases the lock so that the next contender can acquire it.
    ///
    /// This method never fails. If the connection is lost or slow and the znode's deletion cannot be confirmed within
    /// one second, the deletion continues in the background until it succeeds or the session ends. Any number of tasks
    /// can call this method, repeatedly or concurrently, and the lock is released only once. Cancellation does not
    /// interrupt the release.
    ///
    /// Inside a nested `withLock` of a reentrant lock, this method ends only the nested lease, and the lock is held
    /// until the outermost `withLock` ends. If the tasks of the process take turns, the release does not wait for the
    /// server when the turn passes to another task or the process keeps the lock for a future turn.
    ///
    /// A call that has joined this lease keeps the lock until it ends. In that case, this lease ends immediately, but
    /// the lock is released only after the last such call. Inside a body that has lost its lease, this method does not
    /// wait for the server.
    public func release() async {
        let mustRelease = end()
        if mustRelease { await holder.release() }
    }

    /// Releases the lock at the end of a body. Unlike ``release()``, this keeps it while a watchdog's closure runs.
    func release(after _: BodyEnd) async {
        let mustRelease = end()
        guard mustRelease else { return }
        let isPostponed = holder.leaveReleaseToWatchdogs()
        if isPostponed { await holder.waitBrieflyForWatchdogs() } else { await holder.release() }
    }

    /// Ends this lease, and returns whether the caller must release the lock.
    private func end() -> Bool {
        guard let nestedRelease else { return deferral.requestRelease() }
        nestedRelease.resolve(())
        return false
    }
}
