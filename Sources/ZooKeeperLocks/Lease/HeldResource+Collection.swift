import Logging
import ZooKeeper
import _ZooKeeperMutex

/// Whether a grant is on its way to the application's code.
enum GrantCollection: Sendable {
    case collected
    case awaited(Session, DeferredWork.ID)
    case awaitedPrecisely(TimerThread.ID)
    /// The grant was released, because no task ran in time. The session is `nil` once a task has noticed that.
    case returned(Session?)

    var isReturned: Bool { if case .returned = self { true } else { false } }
}

/// What happens when the time to collect a grant has elapsed.
private enum CollectionTimeout {
    case alreadyCollected
    case postponed
    /// `wasHeld` is `false` if the resource had already been lost or released.
    case returned(wasHeld: Bool)
}

/// The client's threads keep a session alive even if all tasks hang. A grant that does not reach the application is
/// therefore released, which is safe because no work has begun.
extension HeldResource {
    /// Starts the time within which a task must take over a new grant by calling ``collect()``. Otherwise the client
    /// *returns* the grant by releasing it, because its threads keep the session alive even if all tasks hang.
    ///
    /// The time is the session timeout. It is much shorter while the task of a returned grant still seems to hang, but
    /// only for a call that has not run since a grant last used up the whole session timeout.
    ///
    /// - Parameter start: When the call's task was last known to run, or `nil` if it is running now.
    @inline(__always) func awaitCollection(in session: Session, callSince start: @autoclosure () -> Uptime? = nil) {
        let services = session.services
        let timeout = session.timeout
        let shortLimit = services.returnedGrants.withLock { $0 }
            .shortLimit(forCallSince: start(), sessionTimeout: timeout)
        let expire: @Sendable () -> Void = { [self, isShort = shortLimit != nil] in
            returnGrant(in: session, hadShortLimit: isShort)
        }
        withHoldState { state in
            if let shortLimit {
                state.collection = .awaitedPrecisely(TimerThread.shared.schedule(atUptime: .now + shortLimit, expire))
            } else {
                // Almost every grant takes this branch, and deferred work costs much less than a precise timer.
                let intervals = UInt64(timeout.milliseconds / DeferredWork.interval.milliseconds)
                state.collection = .awaited(session, services.deferredWork.schedule(afterIntervals: intervals, expire))
            }
        }
    }

    /// Restarts that time, because the call's task is running and about to wait for the servers.
    func postponeCollection() { withHoldState { $0.lastRequest = .now } }

    /// Passes the grant to the task that waited for it, and returns `false` if the client has released it because that
    /// task did not run in time. If the call has a body, the time limit still applies, because only the start of that
    /// body collects the grant.
    func receive(for collector: CallPlan.Collector?) -> Bool {
        let bodyWillCollect = collector == .body && !isReturned
        if bodyWillCollect { return true }
        return collect()
    }

    /// Records that the grant has reached its task, and cancels the time limit for that.
    ///
    /// - Returns: `false` if the client has already released the uncollected grant, in which case the call must wait
    ///   again.
    func collect() -> Bool {
        let previous = withHoldState { state in
            // Clear the session, so that only the first call records below that the task has resumed.
            let next: GrantCollection = state.collection.isReturned ? .returned(nil) : .collected
            return exchange(&state.collection, with: next)
        }
        switch previous {
        case .collected: break
        case .awaited(let session, let id): session.services.deferredWork.cancel(id)
        case .awaitedPrecisely(let timer): TimerThread.shared.cancel(timer)
        case .returned(let session):
            // This task no longer seems to hang, so it must stop shortening the time limits of other grants.
            session?.services.returnedGrants.withLock { $0.recordResumption() }
            // The timer that has marked the grant as returned may not have released it yet.
            releaseUncollected()
            return false
        }
        return true
    }

    var isReturned: Bool { withHoldState { $0.collection.isReturned } }

    /// Releases a grant that no task has taken over with ``collect()`` in time, so that a hung task does not block
    /// other contenders.
    private func returnGrant(in session: Session, hadShortLimit: Bool) {
        let timeout = session.timeout
        let isResponding = client.isServerResponding
        let outcome = withHoldState { state -> CollectionTimeout in
            if case .collected = state.collection { return .alreadyCollected }

            // A task that has sent a request gets another timeout, which does not run while the servers are silent.
            let end = state.lastRequest.map { (isResponding ? $0 : .now) + timeout }
            if let end, .now < end {
                let timer = TimerThread.shared.schedule(atUptime: end) {
                    self.returnGrant(in: session, hadShortLimit: false)
                }
                state.collection = .awaitedPrecisely(timer)
                return .postponed
            }

            state.collection = .returned(session)
            // The whole process may hang, so calls that are already waiting get less time until this task resumes.
            session.services.returnedGrants.withLock { $0.recordReturn(hadShortLimit: hadShortLimit, at: .now) }
            return .returned(wasHeld: state.loss == nil && !state.isReleased)
        }

        guard case .returned(let wasHeld) = outcome else { return }
        releaseUncollected()
        guard wasHeld else { return }
        client.reportLimited(
            .error,
            "released a lock because its task did not start the work in time; check for a deadlock, or for blocked threads or actors",
            metadata: ["zookeeper.lock.path": "\(path)"])
    }
}

extension Lease {
    /// Makes a recipe that has prepared its work a holder. Throws ``ReturnedGrant`` if the client has released the
    /// grant because its task hung.
    func beginWork() throws { if !collect() { throw ReturnedGrant() } }
}
