import ZooKeeperTestKit

@testable import ZooKeeper
@testable import ZooKeeperLocks

/// Models how `SemaphoreTable` serves listings from the production ``QueueFront``. It probes even where a listing would be
/// cheaper, because the simulated queues are short.
extension World {
    struct Probe {
        var contender: Int
        var entry: Int
        var step: Int
        var operation: QueueOperation
        var plan: QueueFront.Plan
        var results: [RequestResult?]
        var hasChanged = false

        var isWatching: Bool { operation == .ofMachine(.listAndWatch(step: step)) }
        var isComplete: Bool { results.allSatisfy { $0 != nil } }
    }

    /// Returns `false` if the contender needs a real listing.
    mutating func probeFront(insteadOf operation: QueueOperation, _ number: Int) -> Bool {
        let contender = contenders[number]
        guard operation.isListing, contender.machine.hasWaited, case .listing(let own) = contender.machine.phase,
            let waiter = ContenderName(own.name), let front = clients[contender.client].front, front.contains(waiter)
        else { return false }
        let neighbours = attached(to: contender.client)
        let plan = front.plan(for: waiter) { name in neighbours.contains { contenders[$0].machine.isOwn(name.string) } }
        var probe = Probe(
            contender: number, entry: contender.entry, step: contender.machine.step, operation: operation, plan: plan,
            results: [])
        let requests = plan.requests(on: Self.path) { _ in probe.isWatching ? WatchID(key: 0) : nil }
        probe.results = requests.map { _ in nil }
        let id = nextNumber()
        probes[id] = probe
        for (index, request) in requests.enumerated() {
            submit(ServerRequest(request), for: .probe(id, index: index), contender.client)
        }
        return true
    }

    mutating func completeProbeRequest(_ request: Client.Request, _ result: RequestResult) {
        guard case .probe(let id, let index) = request.sender, !request.isAbandoned else { return }
        probes[id]?.results[index] = result
        guard let probe = probes[id], probe.isComplete else { return }
        guard let listing = evaluate(probe), probe.plan.serves(probe.plan.waiter, with: listing) else {
            probes[id] = nil
            let contender = contenders[probe.contender]
            let isAwaited = contender.entry == probe.entry && contender.machine.step == probe.step
            if isAwaited { send(probe.operation, for: probe.contender) }
            return
        }
        checker.probes += 1
        post(probe.contender, .listed(step: probe.step, .success(listing)), of: probe.entry)
        if probe.hasChanged { probeWatchFired(id) }
    }

    /// Updates the session's front, and shares the result with the session's waiters that were probed.
    private mutating func evaluate(_ probe: Probe) -> QueueListing? {
        let client = contenders[probe.contender].client
        let deleted = probe.plan.deleted(
            in: probe.results.compactMap(\.self), epoch: clients[client].epoch, isWatching: probe.isWatching,
            injectedBugs: injectedBugs.queue)
        if clients[client].front?.basis == probe.plan.basis {
            if let deleted { clients[client].front?.remove(deleted) } else { clients[client].front = nil }
        }
        guard let listing = deleted.map(probe.plan.listing) else { return nil }
        for number in attached(to: client) {
            guard probe.plan.probed.contains(where: { contenders[number].machine.isOwn($0.string) }) else { continue }
            post(number, .listingShared(listing), of: contenders[number].entry)
        }
        return listing
    }

    /// Like a ``FrontWatch``, reports one change, and only after the listing.
    mutating func probeWatchFired(_ id: Int) {
        probes[id]?.hasChanged = true
        guard probes[id]?.isComplete == true, let probe = probes.removeValue(forKey: id) else { return }
        post(probe.contender, .changed(QueueMachine.allChildren, .childrenChanged), of: probe.entry)
    }
}
