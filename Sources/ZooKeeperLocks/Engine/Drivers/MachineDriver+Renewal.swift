import ZooKeeper

/// Connects a contender with its session's ``PathRenewalDriver``.
extension MachineDriver {
    /// Returns the failure of an entry that is not sent yet, because it would disturb a renewal.
    func renewalObstacle(_ entry: Entry) -> RequestFailure? {
        guard !entry.services.renewals.isIdle else { return nil }
        if let queue = paths.firstIndex(where: entry.services.renewals.hasWaiters) {
            return RequestFailure(.sequenceExhausted, failedOperation: queue)
        }
        guard paths.contains(where: entry.services.renewals.isGateClosed) else { return nil }
        ticket.reservation?.advance(to: .waiting)
        return .renewalInProgress
    }

    func startRenewal(of queue: Int, czxid: Int64, _ entry: Entry?) {
        if let entry { renew(queue, czxid: czxid, for: nil, entry) }
    }

    func awaitRenewal(
        of queue: Int, czxid: Int64, _ entry: Entry?,
        as event: @escaping @Sendable (Result<Void, RequestFailure>) -> Machine.Event
    ) {
        guard let entry else { return }
        let waiter = PathRenewalDriver.Waiter(
            call: entry, sharingLimit: lockQueue.policy.isExclusive ? nil : .now + holderLimit(entry),
            onBusy: { entry.post(.foundBusy(queue: queue, $0)) }, completion: { entry.post(event($0)) })
        renew(queue, czxid: czxid, for: waiter, entry)
        ticket.reservation?.advance(to: .waiting)
    }

    /// How long a holder can delay a renewal before it counts as long-running. A crashed one leaves sooner.
    private func holderLimit(_ entry: Entry) -> Duration { entry.session.timeout * 3 }

    private func renew(_ queue: Int, czxid: Int64, for waiter: PathRenewalDriver.Waiter?, _ entry: Entry) {
        let (path, policy, acl, limit) = (path(ofQueue: queue), lockQueue.policy, configuration.acl, holderLimit(entry))
        entry.services.renewals.renew(path, in: entry.session, for: waiter) {
            let record = Owner.current(label: "renewing the path").data
            return PathRenewal(
                path, czxid: czxid, policy: policy, contents: .init(record: record, acl: acl), uuid: RandomUUID.next(),
                limit: limit)
        }
    }
}
