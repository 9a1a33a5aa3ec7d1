import Synchronization
import ZooKeeper

/// Listings and watches for one of a driver's queues. `queue` is an index into ``ContenderDriver/paths``.
extension MachineDriver {
    /// Lists a queue. Contenders of one session that list the same queue at the same time share one request.
    ///
    /// - Parameters:
    ///   - joining: Whether a listing that is already in flight is recent enough.
    ///   - privacy: The check that has just been sent. Its failure replaces the listing.
    ///   - event: Creates the event that reports the result.
    func list(
        _ path: NodePath, joining: Bool = false, after privacy: PrivacyCheck?, _ entry: Entry,
        as event: @escaping @Sendable (Result<QueueListing, RequestFailure>) -> Machine.Event
    ) {
        entry.services.listings.list(
            path, in: entry.session, within: client.configuration.requestTimeout, joining: joining
        ) {
            let listing = $0.map { entry.driver.read($0, in: entry.session) }
            if case .success(let queue) = listing { entry.services.renewals.record(queue, of: path) }
            guard let privacy, case .success = listing else {
                return entry.post(event(listing.mapError { $0.requiringPermission("read", on: path) }))
            }
            privacy.whenDone { entry.post(event($0.failure.map { .failure($0) } ?? listing)) }
        }
    }

    func list(_ queue: Int, step: Int, _ entry: Entry) {
        let path = path(ofQueue: queue)
        // The final listing can share one that is already in flight. The next listing would be sent after the delete, and
        // so would not include our znode.
        let isFinal = step == QueueMachine.refreshPositionStep
        list(path, joining: isFinal, after: isFinal ? nil : checkPrivacy(of: [path], entry), entry) {
            .inQueue(queue, .listed(step: step, $0))
        }
    }

    /// Parses a response that the session is delivering. The first of its receivers also shares it.
    func read(_ children: ChildList, in session: Session) -> QueueListing {
        children.read { names in
            let listing = QueueListing(names)
            share(listing, children.stat, in: session)
            return listing
        }
    }

    /// Passes a new listing of a semaphore to the session's services.
    private func share(_ listing: QueueListing, _ stat: Stat, in session: Session) {
        guard let permits = lockQueue.policy.permits else { return }
        session.services.semaphores.record(listing, stat, of: lockQueue.path, permits: permits, in: session)
    }

    func listAndWatch(_ queueRequest: QueueMachine.QueueRequest, in queue: Int, _ entry: Entry) {
        let path = path(ofQueue: queue)
        do {
            let watch = try entry.session.reserveWatch(
                on: path, child: QueueMachine.allChildren, by: .children, handler: watchHandler(in: queue, entry))
            guard trackListWatch(watch, ofQueue: queue, of: entry) else { return }
            let request = queueRequest.request(on: path, .init(acl: configuration.acl), watch: watch)
            entry.session.submit(request, deadline: deadline) { result in
                let event = queueRequest.event(result.map { .init($0, in: entry.session.id) })
                if case .listed(_, .success(let listing)) = event, case .success(.children(_, let stat)) = result {
                    entry.driver.share(listing, stat, in: entry.session)
                }
                entry.post(.inQueue(queue, event))
            }
        } catch  where keepsWaiting(despite: error) {
            // The session has too many watches, but a job or an election must keep waiting. The machine treats
            // `throttled` as temporary, and tries again.
            entry.post(.inQueue(queue, queueRequest.event(.failure(RequestFailure(.throttled)))))
        } catch {
            entry.post(.inQueue(queue, queueRequest.event(.failure(error))))
        }
    }

    /// Watches a znode in a queue.
    ///
    /// A holder defers the watch on its own znode. Most locks are held only briefly, and without contention this watch
    /// would add a request to the two or three of an acquire and release. In an overloaded client it is deferred for a
    /// second, because even an empty body then waits a long time for a thread.
    func watch(_ name: String, _ queueRequest: QueueMachine.QueueRequest, in queue: Int, _ entry: Entry) {
        guard defersWatch(on: name) else { return setWatch(on: name, queueRequest, in: queue, entry) }
        let isOverloaded =
            entry.services.admission.hasLargeBacklog.load(ordering: .relaxed) || WaitingPlace.areScarce(on: client)
        let intervalsPerSecond: UInt64 = 40
        scheduleDeferred(afterIntervals: isOverloaded ? intervalsPerSecond : 1) {
            if entry.driver.defersWatch(on: name) { entry.driver.setWatch(on: name, .watch(name), in: queue, entry) }
        }
    }

    private func setWatch(on name: String, _ queueRequest: QueueMachine.QueueRequest, in queue: Int, _ entry: Entry) {
        do {
            let isOwn = owns(name)
            let (watch, progress) = try reserveWatch(on: name, in: queue, isOwn: isOwn, entry)
            guard trackWatch(watch, of: entry) else { return }
            // The result must precede any event for the same znode that another thread has queued in the meantime.
            if progress == .set { return prependEvent(.inQueue(queue, queueRequest.event(.success(.done))), of: entry) }
            // If a request for the shared watch is already pending, its result is posted when it arrives.
            guard progress == .needsRequest else { return }
            let request = queueRequest.request(on: path(ofQueue: queue), .init(acl: configuration.acl), watch: watch)
            entry.session.submit(request, deadline: deadline) { result in
                // Only data written after the znode was created can contain a revocation request.
                if isOwn, case .success(.data(let data, let stat)) = result, stat.version > 0,
                    let request = RevocationRequest(contenderData: data)
                {
                    entry.post(.inQueue(queue, .revocationRequested(name, request)))
                }
                entry.post(.inQueue(queue, queueRequest.event(result.map { _ in .done })))
            }
        } catch  where keepsWaiting(despite: error) && !owns(name) {
            // The session has too many watches, but a job or an election must keep waiting.
            poll(name, in: queue, entry)
        } catch {
            entry.post(.inQueue(queue, queueRequest.event(.failure(error))))
        }
    }

    /// Returns whether the contender keeps waiting although it cannot set a watch, as jobs and elections do.
    private func keepsWaiting(despite failure: RequestFailure) -> Bool {
        failure.code == .tooManyWatches && configuration.isLongRunning
    }

    /// Checks after a delay whether a znode that cannot be watched still exists. If it does, this reports `throttled`
    /// to the machine, which then requests the watch again.
    private func poll(_ name: String, in queue: Int, _ entry: Entry) {
        TimerThread.shared.schedule(at: .now + .milliseconds(250)) { [self] in
            entry.session.submit(
                .exists(path(ofQueue: queue).appending(unchecked: name), watch: nil), deadline: deadline
            ) {
                entry.post(.inQueue(queue, .watched(name, $0.flatMap { _ in .failure(RequestFailure(.throttled)) })))
            }
        }
    }

    /// Shares the watch of another contender in the session if there is one, which saves a request. If that watch is
    /// not set yet, its result is posted when it arrives. A contender must read the data of its own znode, so it never
    /// shares that watch.
    private func reserveWatch(
        on name: String, in queue: Int, isOwn: Bool, _ entry: Entry
    ) throws(RequestFailure) -> (id: WatchID, progress: Session.WatchProgress) {
        let path = path(ofQueue: queue)
        let handler = watchHandler(in: queue, entry)
        if isOwn {
            let watch = try entry.session.reserveWatch(
                on: path, child: name, by: .get, isOptional: defersWatch(on: name), handler: handler)
            return (watch, .needsRequest)
        }
        return try entry.session.joinWatch(on: path, child: name, handler: handler) {
            entry.post(.inQueue(queue, .watched(name, $0)))
        }
    }

    private func watchHandler(in queue: Int, _ entry: Entry) -> Session.WatchHandler {
        // A closure that captures only the entry needs no allocation, and thousands of waiters each keep one.
        if queue == 0 { return { entry.watchEnded($0, in: 0) } }
        return { entry.watchEnded($0, in: queue) }
    }
}

extension SessionEntry {
    fileprivate func watchEnded(_ result: Result<Session.WatchNotification, RequestFailure>, in queue: Int) {
        // The end of a session is reported separately.
        if case .success(let notification) = result {
            post(.inQueue(queue, .changed(notification.name, notification.kind)))
        }
    }
}
