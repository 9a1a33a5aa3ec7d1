import Locking
import ZooKeeper

/// Enters the queue once in each session, and forwards session events to the machine.
extension MachineDriver {
    func enterQueue() {
        let wait = client.whenSession { [self] session in
            switch session {
            case .success(let session):
                let services = session.services
                if let (path, name) = blockingOrphan(in: services) { return remove(name, at: path, in: session) }
                requestAdmission(from: services.admission, in: session)
            case .failure(let error): post(.sessionEnded(error.code))
            }
        }
        guard let wait else { return }
        let isEnded = withCore { core in
            core.sessionWait = wait
            return core.machine.isEnded
        }
        if isEnded { client.stopWaitingForSession(wait) }
    }

    /// Enters the queue in a session that has admitted the contender.
    func enterQueue(in session: Session) {
        let entry = SessionEntry(self, session)
        let (previous, previousObserver) = withCore { core in
            defer {
                (core.entry, core.observer, core.bufferedEvents) = (entry, nil, [])
            }
            if core.entry != nil {
                (core.watches, core.listWatches, core.deferredWork) = (InlineBag(), [:], InlineBag())
            }
            return (core.entry, core.observer)
        }
        if let previousObserver { previous?.session.removeObserver(previousObserver) }
        let (observer, link) = session.observe(delaysShutdown: true) { entry.sessionChanged($0) }
        let isCurrent = withCore { core in
            if core.entry === entry { core.observer = observer }
            return core.entry === entry
        }
        guard isCurrent else { return session.removeObserver(observer) }
        let uuid = lockQueue.policy.naming.identifier(entry.services.uuids.withLock { $0.next() })
        post(
            .enter(
                uuid: uuid, isConnected: link == .connected, expectsEmptyQueue: expectsEmptyQueue(in: entry.services)),
            of: entry)
        // The session may have ended before the observer was registered.
        if case .ended(let code) = link { post(.sessionEnded(code), of: entry) }
        while let event = nextBufferedEvent(of: entry) { deliver(event, of: entry) }
    }

    /// Returns an orphaned znode that would block this contender. An earlier contender left it when its delete failed.
    private func blockingOrphan(in services: SessionServices) -> (path: NodePath, name: String)? {
        let (orphans, policy) = (services.orphans.names, lockQueue.policy)
        guard !orphans.isEmpty else { return nil }
        for path in paths {
            let contenders = (orphans[path] ?? []).compactMap { ContenderName($0) }
            let first = contenders.first { policy.isBlocked(by: $0, injectedBugs: .none) }
            guard let first else { continue }
            if let permits = policy.permits, case .permits(let count) = policy.claim {
                // The remaining permits may be enough for this request.
                guard contenders.reduce(count, { $0 + policy.weight($1) }) > permits else { continue }
            }
            return (path, first.string)
        }
        return nil
    }

    /// Retries the delete of an earlier contender's orphaned znode, and then enters the queue.
    private func remove(_ name: String, at path: NodePath, in session: Session) {
        let node = path.appending(unchecked: name)
        session.submit(.delete(node, version: nil), deadline: deadline) { [self] deleted in
            guard case .failure(let failure) = deleted, failure.code == .notAuthorized else {
                if deleted.isRemoval { session.services.orphans.remove(name, at: path) }
                return enterQueue()
            }
            // The server checks the permission first, so the znode may already have been deleted.
            session.submit(.exists(node, watch: nil), deadline: deadline) { [self] found in
                switch found {
                case .failure(let failure) where failure.code == .noNode:
                    session.services.orphans.remove(name, at: path)
                case .failure(let failure) where failure.code != .notAuthorized: break
                case .success, .failure: return post(.giveUp(.failed(.blockedByOrphan(at: path), operation: "acquire")))
                }
                enterQueue()
            }
        }
    }

    /// Returns the next session event that was buffered before the machine knew of the entry. Once the buffer is empty,
    /// later events go directly to the machine.
    private func nextBufferedEvent(of entry: Entry) -> Session.Event? {
        withCore { core in
            guard core.entry === entry, let event = core.bufferedEvents?.first else {
                if core.entry === entry { core.bufferedEvents = nil }
                return nil
            }
            core.bufferedEvents?.removeFirst()
            return event
        }
    }

    fileprivate func sessionChanged(_ event: Session.Event, of entry: Entry) {
        let isEarly = withCore { core in
            // Deliver a shutdown before the contender enters the queue, or it could be granted the lock immediately.
            if case .shuttingDown = event { return false }
            guard core.entry === entry, core.bufferedEvents != nil else { return false }
            core.bufferedEvents?.append(event)
            return true
        }
        if !isEarly { deliver(event, of: entry) }
    }

    private func deliver(_ event: Session.Event, of entry: Entry) {
        switch event {
        case .connected:
            post(.connected, of: entry)
            withCore(\.contender)?.handleLeaseEvent(.restored)
        case .suspended:
            post(.suspended, of: entry)
            withCore(\.contender)?.handleLeaseEvent(.suspended)
        case .shuttingDown(let stage): withCore(\.contender)?.handleClientShutdown(stage)
        case .ended(let code): post(.sessionEnded(code), of: entry)
        }
    }

    /// Stores a watch so that it can be removed when the contender ends. If the entry is no longer current, removes the
    /// watch immediately and returns `false`.
    func trackWatch(_ watch: WatchID, of entry: Entry) -> Bool {
        let isCurrent = withCore { core in
            if core.entry === entry { core.watches.add(watch) }
            return core.entry === entry
        }
        if !isCurrent { entry.session.unsubscribe(from: watch) }
        return isCurrent
    }

    /// Like `trackWatch(_:of:)`, but for a watch on a queue's children. Also removes the previous watch on that queue,
    /// because the new listing shows every change that it would have reported. Otherwise, one watch would accumulate
    /// for each contender that joins or leaves.
    func trackListWatch(_ watch: WatchID, ofQueue queue: Int, of entry: Entry) -> Bool {
        let (isCurrent, previous) = withCore { core -> (Bool, WatchID?) in
            guard core.entry === entry else { return (false, nil) }
            return (true, core.listWatches.updateValue(watch, forKey: queue))
        }
        if let unwanted = isCurrent ? previous : watch { entry.session.unsubscribe(from: unwanted) }
        return isCurrent
    }

    /// Drops the references to the session and the contender after the contender has left the queue.
    func end() {
        leaveKeys()
        withCore { $0.reservation.take() }?.end()
        var (watches, listWatches, deferredWork) = (
            InlineBag<WatchID>(), [Int: WatchID](), InlineBag<DeferredWork.ID>()
        )
        let (contender, entry, observer, sessionWait) = withCore { core in
            swap(&watches, &core.watches)
            swap(&listWatches, &core.listWatches)
            swap(&deferredWork, &core.deferredWork)
            return (core.contender.take(), core.entry.take(), core.observer.take(), core.sessionWait.take())
        }
        if let sessionWait { client.stopWaitingForSession(sessionWait) }
        if lockQueue.policy.claim == .write { contender?.completeDowngrade(.failure(RequestFailure(.noNode))) }
        contender?.resumeReleaseWaiters()
        // Remove the watches so that they do not accumulate. A predecessor's znode can exist for a long time while many
        // contenders join and leave behind it.
        guard let session = entry?.session else { return }
        watches.forEach { session.unsubscribe(from: $0) }
        for watch in listWatches.values { session.unsubscribe(from: watch) }
        deferredWork.forEach { entry?.services.deferredWork.cancel($0) }
        if let observer { session.removeObserver(observer) }
    }
}

extension RequestFailure {
    /// The failure of a contender that would be blocked by an orphaned znode that its own client cannot delete.
    fileprivate static func blockedByOrphan(at path: NodePath) -> RequestFailure {
        RequestFailure(
            .notAuthorized,
            detail: "the znode of an earlier contender of this client could not be deleted and blocks the queue: "
                + "grant the client the 'delete' permission on \(path)")
    }
}

extension RequestResult {
    /// Whether this response to a delete shows that the znode no longer exists.
    fileprivate var isRemoval: Bool {
        if case .failure(let failure) = self { failure.code == .noNode } else { true }
    }
}

extension SessionEntry {
    fileprivate func sessionChanged(_ event: Session.Event) { driver.sessionChanged(event, of: self) }
}
