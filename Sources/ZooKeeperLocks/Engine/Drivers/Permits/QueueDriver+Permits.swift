import ZooKeeper
import _ZooKeeperMutex

/// The requests with which a semaphore's contender counts the permits ahead of it, and wakes the waiters behind it.
extension QueueDriver {
    /// Registers the contender under the name of the znode with which it waits, or removes it if `name` is `nil`.
    func receiveSharedListings(as name: String?, _ entry: Entry?) {
        guard lockQueue.policy.isSemaphore, let entry else { return }
        let previous = withCore { exchange(&$0.driverState.waitingName, with: name) }
        if name != previous { entry.services.semaphores.rename(entry, from: previous, to: name) }
    }

    /// Serves a waiter's listing by checking which of the first known contenders still exist; see ``QueueFront``. Calls
    /// `listQueue` if that is not possible.
    func listFront(step: Int, watching: Bool, _ entry: Entry, otherwise listQueue: @escaping @Sendable () -> Void) {
        let own = withCore { core -> ContenderName? in
            if case .listing(let own) = core.machine.phase { ContenderName(own.name) } else { nil }
        }
        guard let own else { return listQueue() }
        let onChange: @Sendable () -> Void = { entry.post(.changed(QueueMachine.allChildren, .childrenChanged)) }
        let watch = watching ? FrontWatch(in: entry.session, onChange: onChange) : nil
        let call = SemaphoreTable.FrontCall(waiter: own, watch: watch, recordSize: contents.record.count) { [self] in
            if let front = $0 { return entry.post(.listed(step: step, .success(front))) }
            if withCore({ $0.machine.step == step }) { listQueue() }
        }
        entry.services.semaphores.listFront(of: lockQueue, for: call, in: entry.session)
    }

    /// Wakes the successor of a contender that is granted permits, by writing to the znode without changing its data.
    /// If another client has written to it in the meantime, for example to request a revocation, that data is
    /// preserved.
    func touch(_ name: String, _ queueRequest: QueueMachine.QueueRequest, _ entry: Entry) {
        let node = path.appending(unchecked: name)
        entry.session.submit(queueRequest.request(on: path, contents), deadline: deadline) { [self] result in
            guard case .failure(let failure) = result, failure.code == .badVersion else {
                return entry.post(queueRequest.event(result.map { _ in .done }))
            }
            entry.session.submit(.get(node, watch: nil), deadline: deadline) { [self] result in
                // If the earlier write left the record unchanged, it was a touch too, so no other is needed.
                if PermitTouch.isTouched(result, record: contents.record) {
                    return entry.post(queueRequest.event(.success(.done)))
                }
                guard case .success(.data(let data, let stat)) = result else {
                    // This passes on a failed read, and turns any other response into a failure.
                    return entry.post(queueRequest.event(result.flatMap { _ in .failure(.unexpectedReply) }))
                }
                entry.session.submit(.set(node, data: data, version: stat.version), deadline: deadline) {
                    entry.post(queueRequest.event($0.map { _ in .done }))
                }
            }
        }
    }

    func checkTouch(of name: String, _ entry: Entry) {
        entry.session.submit(.get(node(name), watch: nil), deadline: deadline) { [self] in
            if PermitTouch.isTouched($0, record: contents.record) { entry.post(.foundTouched(name)) }
        }
    }

    /// Wakes other sessions' waiters in `names` by *touching* their znodes: rewriting the same data fires the watches.
    ///
    /// The requests continue even if this contender leaves the queue. They are not combined in a transaction, which
    /// would fail entirely if one of the waiters had just timed out and deleted its znode.
    func touchFollowers(_ names: [String], _ entry: Entry) {
        let wasDeniedRecently = entry.services.deniedTouches.withLock { $0.contains(lockQueue.pathHash, at: .now) }
        guard !wasDeniedRecently else { return }
        let recordDenial: @Sendable (RequestResult) -> Void = { [lockQueue] result in
            guard case .failure(let failure) = result, failure.code == .notAuthorized else { return }
            let expiry = Uptime.now + entry.session.timeout
            entry.services.deniedTouches.withLock { $0.insert(lockQueue.pathHash, until: expiry) }
        }
        // The session's own waiters receive the same listing, and touch their znodes themselves.
        let others = entry.services.semaphores.byPath.withLock { all in names.filter { all[path]?.waiters[$0] == nil } }
        for name in PermitTouch.order(of: others, recordSize: contents.record.count) {
            let node = path.appending(unchecked: name)
            entry.session.submit(.get(node, watch: nil), deadline: deadline) { [self] result in
                guard let request = PermitTouch.request(for: node, after: result) else { return recordDenial(result) }
                entry.session.submit(request, deadline: deadline, handler: recordDenial)
            }
        }
    }
}
