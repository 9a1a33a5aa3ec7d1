import ZooKeeper

/// Connects a contender with its session's ``PathRenewalDriver``.
extension MachineDriver {
    /// Returns the event to post instead of sending an entry that would disturb a renewal.
    func renewalObstacle(_ entry: Entry) -> Machine.Event? {
        guard !entry.services.renewals.isIdle else { return nil }
        if let queue = paths.firstIndex(where: entry.services.renewals.hasWaiters) {
            return .renewal(queue: queue, .required)
        }
        guard let queue = paths.firstIndex(where: entry.services.renewals.isGateClosed) else { return nil }
        ticket.reservation?.advance(to: .waiting)
        return .renewal(queue: queue, .gateClosed)
    }

    func performRenewal(_ action: RenewalAction, of queue: Int, _ entry: Entry?) {
        guard let entry else { return }
        let post: @Sendable (RenewalEvent) -> Void = { entry.post(.renewal(queue: queue, $0)) }
        switch action {
        case .start(let czxid): renew(queue, czxid: czxid, for: nil, entry)
        case .awaitResult(let czxid, let step):
            // A call that could share the lock limits its wait for the holders, because they may be waiting for it.
            let sharingLimit: Uptime? = lockQueue.policy.isExclusive ? nil : .now + holderLimit(entry)
            let waiter = PathRenewalDriver.Waiter(
                call: entry, sharingLimit: sharingLimit,
                onBusy: { post(.blocked($0)) }, completion: { post(.finished(step: step, $0)) })
            renew(queue, czxid: czxid, for: waiter, entry)
            ticket.reservation?.advance(to: .waiting)
        case .limitWait: TimerThread.shared.schedule(at: .now + RenewalAction.waitLimit) { post(.waitExpired) }
        }
    }

    /// How long a holder can delay a renewal before it counts as long-running. A crashed one leaves sooner.
    private func holderLimit(_ entry: Entry) -> Duration { entry.session.timeout * 3 }

    private func renew(_ queue: Int, czxid: Int64?, for waiter: PathRenewalDriver.Waiter?, _ entry: Entry) {
        let path = path(ofQueue: queue)
        let policy = lockQueue.policy
        let acl = configuration.acl
        let limit = holderLimit(entry)
        entry.services.renewals.renew(path, in: entry.session, for: waiter) {
            let record = Owner.current(label: "renewing the path").data
            return PathRenewal(
                path, czxid: czxid, policy: policy, contents: .init(record: record, acl: acl), uuid: RandomUUID.next(),
                limit: limit)
        }
    }
}
