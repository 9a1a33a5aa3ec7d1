import ZooKeeper
import _ZooKeeperMutex

/// Serves the waiters' listings from the ``QueueFront``.
extension SemaphoreTable {
    /// A waiter's request for the start of its queue, in a state later than the request.
    struct FrontCall: Sendable {
        var waiter: ContenderName
        var watch: FrontWatch?
        /// The size of the waiter's own record, which predicts that of the others.
        var recordSize: Int
        /// Receives `nil` if the waiter must list the queue instead.
        var handler: @Sendable (QueueListing?) -> Void
    }

    func listFront(of queue: LockQueue, for call: FrontCall, in session: Session) {
        switch byPath.withLock({ $0[queue.path]?.add(call) ?? .list }) {
        case .list: call.handler(nil)
        case .wait: break
        case .probe(let replaced):
            replaced?.cancel()
            probe(queue, for: [call], in: session)
        }
    }

    /// Sends a *probe*, which replaces a listing by checking which of the first known contenders still exist. `calls`
    /// is one call with a watch, or any number without one.
    private func probe(_ queue: LockQueue, for calls: [FrontCall], in session: Session) {
        let plan = byPath.withLock { $0[queue.path]?.plan(for: calls) }
        guard let plan else { return finish(calls, queue, in: session) { _ in nil } }
        let watch = calls.first?.watch
        var hasAllWatches = true
        let requests = plan.requests(on: queue.path) { node in
            let reserved = watch?.reserve(on: node)
            if watch != nil, reserved == nil { hasAllWatches = false }
            return reserved
        }
        let deadline = RequestDeadline.keepingPlace(after: queue.client.configuration.requestTimeout)
        session.submitAll(requests, deadline: deadline) { [self, hasAllWatches] results in
            let deleted =
                hasAllWatches ? plan.deleted(in: results, epoch: session.epoch, isWatching: watch != nil) : nil
            byPath.withLock { $0[queue.path]?.record(deleted, plan.basis, wasWatching: watch != nil) }
            guard let deleted else { return finish(calls, queue, in: session) { _ in nil } }
            let listing = plan.listing(without: deleted)
            share(listing, of: queue.path, with: plan.probed)
            finish(calls, queue, in: session) { plan.serves($0, with: listing) ? listing : nil }
        }
    }

    /// Delivers a probe's result, and sends the next shared probe for the waiters that still need one.
    private func finish(
        _ calls: [FrontCall], _ queue: LockQueue, in session: Session,
        listing: (_ waiter: ContenderName) -> QueueListing?
    ) {
        for call in calls {
            let result = listing(call.waiter)
            if result == nil { call.watch?.cancel() }
            call.handler(result)
            call.watch?.start()
        }
        guard calls.first?.watch == nil else { return }
        let next = byPath.withLock { $0[queue.path]?.takeNextCalls() ?? [] }
        if !next.isEmpty { probe(queue, for: next, in: session) }
    }
}

extension SemaphoreTable.Semaphore {
    fileprivate enum Decision {
        case list, wait
        case probe(replacing: FrontWatch?)
    }

    fileprivate mutating func add(_ call: SemaphoreTable.FrontCall) -> Decision {
        guard serves(call) else { return .list }
        if let watch = call.watch { return .probe(replacing: watches.updateValue(watch, forKey: call.waiter.string)) }
        let isProbing = nextCalls != nil
        if isProbing { nextCalls?.append(call) } else { nextCalls = [] }
        return isProbing ? .wait : .probe(replacing: nil)
    }

    private func serves(_ call: SemaphoreTable.FrontCall) -> Bool {
        guard waiters[call.waiter.string] != nil, let front else { return false }
        guard call.watch != nil else { return front.reaches(call.waiter) }
        return front.basis != unwatchableBasis && front.reaches(call.waiter, watchedRecordSize: call.recordSize)
    }

    fileprivate func plan(for calls: [SemaphoreTable.FrontCall]) -> QueueFront.Plan? {
        guard let last = calls.filter(serves).map(\.waiter).max(by: { $0.precedes($1) }) else { return nil }
        return front?.plan(for: last) { waiters[$0.string] != nil }
    }

    fileprivate mutating func record(_ deleted: Set<ContenderName>?, _ basis: QueueFront.Basis, wasWatching: Bool) {
        if deleted != nil { wasListed = true }
        guard basis == front?.basis else { return }
        if deleted == nil, wasWatching { unwatchableBasis = basis }
        if let deleted { front?.remove(deleted) } else { front = nil }
    }

    fileprivate mutating func takeNextCalls() -> [SemaphoreTable.FrontCall] {
        let calls = (nextCalls ?? []).filter { waiters[$0.waiter.string] != nil }
        nextCalls = calls.isEmpty ? nil : []
        return calls
    }
}
