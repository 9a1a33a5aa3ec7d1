import ZooKeeper

/// Entering the queue, once in each session, and passing on what happens to the session.
extension MachineDriver {
    func enterQueue() {
        let wait = client.whenSession { [self] session in
            switch session {
            case .success(let session): enterQueue(in: session)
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

    private func enterQueue(in session: Session) {
        if let (path, name) = obstacle(in: session) { return remove(name, at: path, in: session) }
        let entry = SessionEntry(self, session)
        let (previous, previousObserver) = withCore { core in
            defer {
                (core.entry, core.observer, core.earlyNews) = (entry, nil, [])
                (core.watches, core.listWatches) = (InlineBag(), [:])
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
        let uuid = entrance.policy.naming.identifier(RandomUUID.next())
        post(
            .enter(uuid: uuid, isConnected: link == .connected, isVacant: countsOnVacancy(session)), of: entry)
        // The session may have ended before the observer was there.
        if case .ended(let code) = link { post(.sessionEnded(code), of: entry) }
        while let event = nextEarlyNews(of: entry) { tell(event, of: entry) }
    }

    /// Returns the znode of an earlier contender that could not be removed, and that this one would wait for.
    private func obstacle(in session: Session) -> (path: NodePath, name: String)? {
        let (remains, policy) = (session.remains, entrance.policy)
        guard !remains.isEmpty else { return nil }
        for path in paths {
            let contenders = (remains[path] ?? []).compactMap { ContenderName($0) }
            let first = contenders.first { policy.isInTheWay($0, entrance.configuration.rules) }
            guard let first else { continue }
            if let permits = policy.permits, case .permits(let count) = policy.claim {
                // There may be enough others.
                guard contenders.reduce(count, { $0 + policy.weight($1) }) > permits else { continue }
            }
            return (path, first.string)
        }
        return nil
    }

    /// Tries once more to remove what an earlier contender has left behind, and then enters the queue.
    private func remove(_ name: String, at path: NodePath, in session: Session) {
        let node = path.appending(unchecked: name)
        session.submit(.delete(node, version: nil), deadline: deadline) { [self] deleted in
            guard case .failure(let failure) = deleted, failure.code == .notAuthorized else {
                if deleted.isRemoval { session.hasRemoved(name, at: path) }
                return enterQueue()
            }
            // The servers look at the right first, and the znode may be gone.
            session.submit(.exists(node, watch: nil), deadline: deadline) { [self] found in
                switch found {
                case .failure(let failure) where failure.code == .noNode: session.hasRemoved(name, at: path)
                case .failure(let failure) where failure.code != .notAuthorized: break
                case .success, .failure: return post(.giveUp(.failed(.remains(at: path), operation: "acquire")))
                }
                enterQueue()
            }
        }
    }

    /// Returns the next event that the session reported before the machine knew of the entry. When there are no more,
    /// later events go to the machine directly.
    private func nextEarlyNews(of entry: Entry) -> Session.Event? {
        withCore { core in
            guard core.entry === entry, let event = core.earlyNews?.first else {
                if core.entry === entry { core.earlyNews = nil }
                return nil
            }
            core.earlyNews?.removeFirst()
            return event
        }
    }

    fileprivate func sessionChanged(_ event: Session.Event, of entry: Entry) {
        let isEarly = withCore { core in
            // A shutdown has to be known before the contender enters, or else it may be granted the lock at once.
            if case .shuttingDown = event { return false }
            guard core.entry === entry, core.earlyNews != nil else { return false }
            core.earlyNews?.append(event)
            return true
        }
        if !isEarly { tell(event, of: entry) }
    }

    private func tell(_ event: Session.Event, of entry: Entry) {
        switch event {
        case .connected:
            post(.connected, of: entry)
            withCore(\.contender)?.happened(.restored)
        case .suspended:
            post(.suspended, of: entry)
            withCore(\.contender)?.happened(.suspended)
        case .shuttingDown(let stage): withCore(\.contender)?.clientShutsDown(stage)
        case .ended(let code): post(.sessionEnded(code), of: entry)
        }
    }

    /// Keeps the watch, to forget it in the end. If the entry is already over, forgets the watch at once and returns
    /// `false`.
    func keep(_ watch: WatchID, of entry: Entry) -> Bool {
        let isCurrent = withCore { core in
            if core.entry === entry { core.watches.add(watch) }
            return core.entry === entry
        }
        if !isCurrent { entry.session.forgetWatch(watch) }
        return isCurrent
    }

    /// Does the same with a watch on a whole queue, and forgets the previous one on it: the new listing shows whatever
    /// that one would have reported. Otherwise there would be one more for each contender that comes or goes.
    func keepListWatch(_ watch: WatchID, ofQueue queue: Int, of entry: Entry) -> Bool {
        let (isCurrent, previous) = withCore { core -> (Bool, WatchID?) in
            guard core.entry === entry else { return (false, nil) }
            return (true, core.listWatches.updateValue(watch, forKey: queue))
        }
        if let unwanted = isCurrent ? previous : watch { entry.session.forgetWatch(unwanted) }
        return isCurrent
    }

    /// Lets go of the session and the contender when nothing of the contender is left in the queue.
    func end() {
        let (contender, entry, observer, sessionWait, watches, listWatches) = withCore { core in
            defer {
                (core.contender, core.entry, core.observer, core.sessionWait) = (nil, nil, nil, nil)
                (core.watches, core.listWatches) = (InlineBag(), [:])
            }
            return (
                core.contender, core.entry, core.observer, core.sessionWait, core.watches, core.listWatches.values
            )
        }
        if let sessionWait { client.stopWaitingForSession(sessionWait) }
        if entrance.policy.claim == .write { contender?.downgraded(.failure(RequestFailure(.noNode))) }
        contender?.endRelease()
        // Watches must not pile up: the predecessor's node may exist for a long time while many contenders come and go
        // behind it.
        guard let session = entry?.session else { return }
        watches.forEach { session.forgetWatch($0) }
        for watch in listWatches { session.forgetWatch(watch) }
        if let observer { session.removeObserver(observer) }
    }
}

extension RequestFailure {
    /// The failure of a contender that would wait for an earlier one of the same client, which could not be removed.
    fileprivate static func remains(at path: NodePath) -> RequestFailure {
        RequestFailure(
            .notAuthorized,
            detail: "an earlier contender of this client is still there, since the client may not remove it: it needs "
                + "the right 'delete' on \(path)")
    }
}

extension RequestResult {
    /// Whether this answer to a deletion shows that the znode is gone.
    fileprivate var isRemoval: Bool {
        if case .failure(let failure) = self { failure.code == .noNode } else { true }
    }
}

extension SessionEntry {
    fileprivate func sessionChanged(_ event: Session.Event) { driver.sessionChanged(event, of: self) }
}
