import ZooKeeper
import _ZooKeeperMutex

/// Keeps a ``QueueFront`` for each semaphore for which the session waits, and serves the waiters' listings from it.
final class QueueFronts: Sendable {
    /// A waiter's request for the start of its queue, in a state later than the request.
    struct Call: Sendable {
        var waiter: ContenderName
        var watch: FrontWatch?
        /// The size of the waiter's own record, which predicts that of the others.
        var recordSize: Int
        /// Receives `nil` if the waiter must list the queue instead.
        var handler: @Sendable (QueueListing?) -> Void
    }

    fileprivate struct Semaphore {
        var waiters: Set<String> = []
        /// Keyed by the name of the waiter.
        var watches: [String: FrontWatch] = [:]
        var front: QueueFront?
        var basis: FrontProbe.Basis?
        /// The basis on which a probe with watches has failed. The cause, such as an ACL, would probably recur.
        var unwatchableBasis: FrontProbe.Basis?
        /// The calls without a watch that share the next probe, or `nil` if no shared probe is in flight.
        var nextCalls: [Call]?
    }

    private let semaphores: Locked<[NodePath: Semaphore]> = Locked([:])

    func addWaiter(_ name: String, for path: NodePath) {
        semaphores.withLock { _ = $0[path, default: Semaphore()].waiters.insert(name) }
    }

    func removeWaiter(_ name: String, for path: NodePath) {
        let watch = semaphores.withLock { semaphores in
            let watch = semaphores[path]?.watches.removeValue(forKey: name)
            semaphores[path]?.waiters.remove(name)
            if semaphores[path]?.waiters.isEmpty == true { semaphores[path] = nil }
            return watch
        }
        watch?.cancel()
    }

    /// Call this while the session delivers the listing.
    func record(_ listing: QueueListing, _ stat: Stat, of path: NodePath, permits: Int, in session: Session) {
        let basis = FrontProbe.Basis(stat, in: session)
        semaphores.withLock { semaphores in
            semaphores[path]?.front = QueueFront(listing, permits: permits)
            semaphores[path]?.basis = basis
        }
    }

    func list(_ queue: LockQueue, for call: Call, in session: Session) {
        enum Decision {
            case list, wait
            case probe(replacing: FrontWatch?)
        }
        let decision = semaphores.withLock { semaphores -> Decision in
            guard semaphores[queue.path]?.serves(call) == true else { return .list }
            if let watch = call.watch {
                return .probe(replacing: semaphores[queue.path]?.watches.updateValue(watch, forKey: call.waiter.string))
            }
            guard semaphores[queue.path]?.nextCalls == nil else {
                semaphores[queue.path]?.nextCalls?.append(call)
                return .wait
            }
            semaphores[queue.path]?.nextCalls = []
            return .probe(replacing: nil)
        }
        switch decision {
        case .list: call.handler(nil)
        case .wait: break
        case .probe(let replaced):
            replaced?.cancel()
            probe(queue, for: [call], in: session)
        }
    }

    /// - Parameter calls: One call with a watch, or any number without one.
    private func probe(_ queue: LockQueue, for calls: [Call], in session: Session) {
        let probe = semaphores.withLock { $0[queue.path]?.probe(of: queue.path, for: calls) }
        guard let probe else { return finish(calls, queue, in: session) { _ in nil } }
        let watch = calls.first?.watch
        probe.send(in: session, within: queue.client.configuration.requestTimeout, watch: watch) { [self] deleted in
            semaphores.withLock { $0[queue.path]?.record(deleted, probe.basis, wasWatching: watch != nil) }
            guard let deleted else { return finish(calls, queue, in: session) { _ in nil } }
            let listing = QueueListing(front: probe.plan.contenders.filter { !deleted.contains($0) })
            session.services.permitPolling.recordListing(of: queue.pathHash)
            session.services.permitWaiters.share(listing, with: probe.plan.probed)
            finish(calls, queue, in: session) { waiter in
                // Only a listing shows whether a missing waiter's witness remains.
                probe.plan.waiter.precedes(waiter) || listing.ahead(of: waiter) == nil ? nil : listing
            }
        }
    }

    /// Delivers a probe's result, and sends the next shared probe for the waiters that still need one.
    private func finish(
        _ calls: [Call], _ queue: LockQueue, in session: Session, listing: (_ waiter: ContenderName) -> QueueListing?
    ) {
        for call in calls {
            let result = listing(call.waiter)
            if result == nil { call.watch?.cancel() }
            call.handler(result)
            call.watch?.start()
        }
        guard calls.first?.watch == nil else { return }
        let next = semaphores.withLock { $0[queue.path]?.takeNextCalls() ?? [] }
        if !next.isEmpty { probe(queue, for: next, in: session) }
    }
}

extension QueueFronts.Semaphore {
    fileprivate func serves(_ call: QueueFronts.Call) -> Bool {
        guard waiters.contains(call.waiter.string), let front else { return false }
        guard call.watch != nil else { return front.reaches(call.waiter) }
        return basis != unwatchableBasis && front.reaches(call.waiter, watchedRecordSize: call.recordSize)
    }

    fileprivate func probe(of path: NodePath, for calls: [QueueFronts.Call]) -> FrontProbe? {
        let last = calls.filter(serves).map(\.waiter).max { $0.precedes($1) }
        guard let last, let front, let basis else { return nil }
        return FrontProbe(path: path, basis: basis, plan: front.plan(for: last) { waiters.contains($0.string) })
    }

    fileprivate mutating func record(_ deleted: Set<ContenderName>?, _ basis: FrontProbe.Basis, wasWatching: Bool) {
        guard basis == self.basis else { return }
        if deleted == nil, wasWatching { unwatchableBasis = basis }
        if let deleted { front?.remove(deleted) } else { front = nil }
    }

    fileprivate mutating func takeNextCalls() -> [QueueFronts.Call] {
        let calls = (nextCalls ?? []).filter { waiters.contains($0.waiter.string) }
        nextCalls = calls.isEmpty ? nil : []
        return calls
    }
}

extension QueueDriver {
    /// Serves a waiter's listing from the front of its semaphore's queue, or calls `listQueue` if that is not possible.
    func listFront(
        step: Int, watching: Bool, _ entry: Entry, otherwise listQueue: @escaping @Sendable () -> Void
    ) {
        let own = withCore { core -> ContenderName? in
            if case .listing(let own) = core.machine.phase { ContenderName(own.name) } else { nil }
        }
        guard let own else { return listQueue() }
        let onChange: @Sendable () -> Void = { entry.post(.changed(QueueMachine.allChildren, .childrenChanged)) }
        let watch = watching ? FrontWatch(in: entry.session, onChange: onChange) : nil
        let call = QueueFronts.Call(waiter: own, watch: watch, recordSize: contents.record.count) { [self] front in
            if let front {
                entry.post(.listed(step: step, .success(front)))
            } else if withCore({ $0.machine.step == step }) {
                listQueue()
            }
        }
        entry.services.fronts.list(lockQueue, for: call, in: entry.session)
    }
}
