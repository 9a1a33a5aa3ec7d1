import Logging
import ZooKeeper
import _ZooKeeperMutex

/// Whether a grant is on its way to the application's code.
enum GrantCollection: Sendable {
    case collected
    case awaited(Session, DeferredWork.ID)
    case awaitedBriefly(TimerThread.ID)
    /// The grant was released, because no task ran in time.
    case returned(Session)
}

/// The client's threads keep a session alive even if all tasks hang. A grant that does not reach the application is
/// therefore released, which is safe because no work has begun.
extension HeldResource {
    /// Starts the time within which a task must call ``collect()``, unless it is already running.
    ///
    /// - Parameter start: When the call's task was last known to run, or `nil` if it is running now.
    @inline(__always) func awaitCollection(in session: Session, callSince start: Uptime? = nil) {
        let (services, timeout) = (session.services, session.timeout)
        let limit = services.returnedGrants.withLock { $0.shortLimit(forCallSince: start, sessionTimeout: timeout) }
        let expire: @Sendable () -> Void = { [self, isShort = limit != nil] in
            returnGrant(in: session, hadShortLimit: isShort)
        }
        withHoldState { state in
            guard case .collected = state.collection else { return }
            if let limit {
                return state.collection = .awaitedBriefly(TimerThread.shared.schedule(atUptime: .now + limit, expire))
            }
            let intervals = UInt64(timeout.milliseconds / DeferredWork.interval.milliseconds)
            state.collection = .awaited(session, services.deferredWork.schedule(afterIntervals: intervals, expire))
        }
    }

    /// See ``BodyRunner/awaitBody()``.
    func awaitBody() { if withHoldState({ $0.bodyStage }) == .notStarted { awaitCollection() } }

    /// Returns `false` if the grant has been returned, in which case the call must wait again.
    func collect() -> Bool {
        switch withHoldState({ exchange(&$0.collection, with: .collected) }) {
        case .collected: break
        case .awaited(let session, let id): session.services.deferredWork.cancel(id)
        case .awaitedBriefly(let timer): TimerThread.shared.cancel(timer)
        case .returned(let session):
            session.services.returnedGrants.withLock { $0.recordResumption() }
            // The timer may not have done this yet.
            releaseUncollected()
            return false
        }
        return true
    }

    var isReturned: Bool { withHoldState { if case .returned = $0.collection { true } else { false } } }

    private func returnGrant(in session: Session, hadShortLimit: Bool) {
        let (isUncollected, isHeld) = withHoldState { state in
            switch state.collection {
            case .collected, .returned: return (false, false)
            case .awaited, .awaitedBriefly: state.collection = .returned(session)
            }
            session.services.returnedGrants.withLock { $0.recordReturn(hadShortLimit: hadShortLimit, at: .now) }
            return (true, state.loss == nil && !state.isReleased)
        }
        guard isUncollected else { return }
        releaseUncollected()
        guard isHeld else { return }
        client.reportLimited(
            .error,
            "released a lock because its task did not start the work in time; check for a deadlock, or for blocked threads or actors",
            metadata: ["zookeeper.lock.path": "\(path)"])
    }
}

extension Lease {
    /// Runs a recipe's own `steps` between the grant and the application's work.
    ///
    /// - Throws: ``ReturnedGrant`` if the task has hung during them.
    func prepare<Value>(_ steps: () async throws -> Value) async throws -> Value {
        holder.awaitCollection()
        let result = await Result(awaiting: steps)
        guard holder.collect() else { throw returnedGrant }
        return try result.get()
    }
}
