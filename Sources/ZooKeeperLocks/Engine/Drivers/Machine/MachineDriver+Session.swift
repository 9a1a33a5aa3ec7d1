import ZooKeeper
import _ZooKeeperMutex

/// Enters the queue once in each session, and forwards session events to the machine.
extension MachineDriver {
    /// Replaces the contender's entry with one in `session`, and starts the machine there. The session's events are
    /// buffered until the machine knows of that entry.
    func enterQueue(in session: Session) {
        let entry = SessionEntry(self, session)
        let (previous, previousObserver) = withCore { core in
            defer {
                core.entry = entry
                core.observer = nil
                core.bufferedEvents = []
            }
            // These IDs are valid only in the previous entry's session.
            if core.entry != nil {
                core.watches = InlineBag()
                core.listWatches = [:]
                core.deferredWork = InlineBag()
            }
            return (core.entry, core.observer)
        }
        if let previousObserver { previous?.session.removeObserver(previousObserver) }
        let (observer, status) = session.observe(delaysShutdown: true) { entry.sessionChanged($0) }
        let isCurrent = withCore { core in
            if core.entry === entry { core.observer = observer }
            return core.entry === entry
        }
        // Another thread may have ended the contender or replaced the entry in the meantime.
        guard isCurrent else { return session.removeObserver(observer) }
        let uuid = lockQueue.policy.naming.identifier(entry.services.uuids.withLock { $0.next() })
        post(
            .enter(
                uuid: uuid, isConnected: status == .connected, expectsEmptyQueue: expectsEmptyQueue(in: entry.services)),
            of: entry)
        // The session may have ended before the observer was registered.
        if case .ended(let code) = status { post(.sessionEnded(code), of: entry) }
        while let event = nextBufferedEvent(of: entry) { deliver(event, of: entry) }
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
        ticket.end()
        var watches = InlineBag<WatchID>()
        var listWatches = [Int: WatchID]()
        var deferredWork = InlineBag<DeferredWork.ID>()
        var containers = [CreatedContainer]()
        let (contender, entry, observer) = withCore { core in
            swap(&containers, &core.createdContainers)
            swap(&watches, &core.watches)
            swap(&listWatches, &core.listWatches)
            swap(&deferredWork, &core.deferredWork)
            return (core.contender.take(), core.entry.take(), core.observer.take())
        }
        // A machine that has ended does not respond to a downgrade that is still in progress, so fail it here.
        if lockQueue.policy.claim == .write { contender?.completeDowngrade(.failure(RequestFailure(.noNode))) }
        contender?.resumeReleaseWaiters()
        // Remove the watches so that they do not accumulate. A predecessor's znode can exist for a long time while many
        // contenders join and leave behind it.
        guard let session = entry?.session else { return }
        watches.forEach { session.unsubscribe(from: $0) }
        for watch in listWatches.values { session.unsubscribe(from: watch) }
        deferredWork.forEach { entry?.services.deferredWork.cancel($0) }
        if !containers.isEmpty { session.retire(containers) }
        if let observer { session.removeObserver(observer) }
    }
}

extension SessionEntry {
    fileprivate func sessionChanged(_ event: Session.Event) { driver.sessionChanged(event, of: self) }
}
