import Locking
import Logging
import ZooKeeper

/// What a lease asks of its contender.
extension Contender: LeaseHolder {
    var contender: Contender { self }

    func withTenure<R: Sendable>(_ body: (inout Tenure<LeaseEvent>) -> R) -> R {
        state.withLock { body(&$0.tenure) }
    }

    /// The instant until which the session that the lease depends on is guaranteed to live.
    var validUntil: ContinuousClock.Instant {
        guard let grant = state.withLock({ $0.grant }) else { return .now }
        return grant.session.validUntil(confirmed: configuration.waitsForConfirmedLease)?.instant ?? grant.time.instant
    }

    func lossByNow(_ stage: BodyStage?) -> LossReason? {
        let (loss, isReleased, session) = state.withLock { state in
            if let stage { state.tenure.bodyStage = stage }
            return (state.tenure.loss, state.tenure.isReleased, state.grant?.session)
        }
        if loss != nil || isReleased { return loss }
        // Called in inner loops, and at each turn in the process, so the usual case comes first.
        if let until = session?.validUntil(confirmed: configuration.waitsForConfirmedLease), Uptime.now < until {
            return nil
        }
        guard ContinuousClock.now >= validUntil else { return nil }
        // Once one caller has seen that the lease is over, it stays over for everybody.
        endEarly(.leaseExpired)
        return withTenure(\.loss) ?? .leaseExpired
    }

    func endEarly(_ reason: LossReason) { driver.endLease(reason) }

    /// Proves that the lease is held, by one write that a quorum agrees to and that checks for the contender's own
    /// znodes.
    ///
    /// The write changes nothing. So if the connection is lost before the answer arrives, the write is repeated in the
    /// next connection, as long as the request timeout has not passed and the lease has not ended.
    func prove() async -> RequestResult {
        guard let session else { return .failure(RequestFailure(.sessionExpired)) }
        let deadline = ContinuousClock.now + client.configuration.requestTimeout
        while true {
            let nodes = nodes
            // Without a connection, the lease may end long before the request timeout has passed.
            let result = await session.perform(
                .commit(nodes.map { .check($0, version: nil) }), deadline: min(deadline, max(validUntil, .now)))
            guard case .failure(let failure) = result else { return result }
            if failure.code == .noNode {
                driver.missed(nodes[failure.failedOperation ?? 0])
                // A reader's node may have taken the place of the writer's. The answer to the downgrade tells.
                if let downgrade = state.withLock(\.downgrade), await downgrade.valueUnlessCancelled() == nil {
                    return .failure(RequestFailure(.cancelled))
                }
                if self.nodes != nodes { continue }
            }
            let isWorthwhile = [.connectionLost, .requestTimedOut].contains(failure.code) && lossByNow(nil) == nil
            guard isWorthwhile, ContinuousClock.now < deadline else { return result }
        }
    }

    /// The session that the lease depends on.
    var session: Session? { state.withLock { $0.grant?.session } }

    /// The znode by which the contender holds the lock.
    var node: NodePath { state.withLock { $0.grant?.own }.map { path.appending(unchecked: $0.name) } ?? path }

    /// The znodes in all queues, if there are several.
    var nodes: [NodePath] { [node] + state.withLock { $0.grant?.others ?? [] } }

    /// Downgrades the writer that holds the lock to a reader.
    func downgrade() async -> Result<Void, RequestFailure> {
        let promise = Promise<Result<Void, RequestFailure>>()
        let isFirst = state.withLock { state in
            guard state.downgrade == nil else { return false }
            state.downgrade = promise
            return true
        }
        guard isFirst else { return .failure(RequestFailure(.invalidArgument, detail: "a downgrade is under way")) }
        driver.downgrade()
        // A machine that has ended answers nobody.
        if driver.isEnded { downgraded(.failure(RequestFailure(.noNode))) }
        return await promise.value()
    }

    func takeAway(after limit: Duration) {
        guard !driver.isEnded, requestRelease(), withTenure(\.bodyStage) != .over else { return }
        client.configuration.logger.report(
            .error, "a holder held a lock for too long and did not stop: the lock is taken away",
            metadata: ["zookeeper.lock.path": "\(path)", "zookeeper.lock.limit": "\(limit)"])
    }

    // MARK: Release

    /// Releases the lock once. All callers wait for the same release, unless the options say that nobody waits.
    func release() async {
        requestRelease()
        guard configuration.awaitsRelease else { return }
        await withUnsafeContinuation { waiter in
            let isOver = state.withLock { state in
                if !state.isReleaseOver { state.releases.append(waiter) }
                return state.isReleaseOver
            }
            if isOver { waiter.resume() }
        }
    }

    @discardableResult
    func requestRelease() -> Bool {
        // The tenure ends first, since the clean-up may take longer than the lease.
        guard endTenure() else { return false }
        driver.release()
        // The release is usually over by then, and needs no timer of its own.
        session?.putOff { [self] in endReleaseLater() }
        return true
    }

    private func endReleaseLater() {
        guard !state.withLock(\.isReleaseOver) else { return }
        TimerThread.shared.schedule(at: .now + Self.patience - Session.whileToPutOff) { [weak self] in
            self?.driver.endPatience()
        }
    }

    /// Resumes the callers that wait for the release.
    func endRelease() {
        let waiters = state.withLock { state in
            state.isReleaseOver = true
            defer { state.releases = [] }
            return state.releases
        }
        for waiter in waiters { waiter.resume() }
    }
}

/// What the tasks of a process ask of a contender that they share.
extension Contender {
    /// Returns the position of a task that has `ahead` tasks ahead of it in this process, which holds the lock. The
    /// fencing token is incomplete, since it is not known which turn the task will get.
    func position(ahead: Int) -> QueuePosition {
        let czxid = state.withLock { $0.grant?.own.czxid } ?? 0
        return QueuePosition(node: node, fencingToken: FencingToken(rawValue: czxid), ahead: ahead, predecessor: nil)
    }
}
