import ZooKeeper

/// The result of handling an event. It is copied for every event, so it has as few generic parameters as possible.
private struct Work<Action: Sendable, Entry: AnyObject & Sendable>: Sendable {
    var actions: [Action]
    var entry: Entry?
    var change = SubscriptionChange.none
}

/// Whether an event changed the machine's subscriptions and, if so, whether any remain.
private enum SubscriptionChange {
    case none, updated, cleared
}

extension MachineDriver {
    /// Passes an event to the machine and performs the resulting actions.
    ///
    /// A task that is waiting for the outcome is resumed only when the machine is idle. If it were resumed earlier, it
    /// could release the lock while the machine is still busy. The release would then be queued for this thread, and
    /// the task's next requests would reach the server ahead of it.
    ///
    /// - Parameter entry: The entry that the event belongs to, or `nil` if the event does not come from an entry.
    func post(_ event: Machine.Event, of entry: Entry? = nil) {
        var work = withCore { core -> Work<Machine.Action, Entry>? in
            guard core.isBusy else {
                core.isBusy = true
                return handle(event, entry, &core)
            }
            core.inbox.append((event, entry))
            return nil
        }
        var taskToResume: UnsafeContinuation<Void, Never>?
        var idleHandlers: [@Sendable () -> Void] = []
        while var next = work.take() {
            execute(next)
            next.actions.removeAll(keepingCapacity: true)
            work = withCore { core in
                if next.actions.capacity > 0 { swap(&core.machine.actions, &next.actions) }
                guard !core.inbox.isEmpty else {
                    core.isBusy = false
                    // Free the buffer, which would waste memory in each of thousands of waiting contenders.
                    core.inbox = []
                    swap(&taskToResume, &core.taskToResume)
                    swap(&idleHandlers, &core.idleHandlers)
                    return nil
                }
                let (event, entry) = core.inbox.removeFirst()
                return handle(event, entry, &core)
            }
        }
        taskToResume?.resume()
        for body in idleHandlers { body() }
    }

    private func handle(
        _ event: Machine.Event, _ entry: Entry?, _ core: inout DriverCore<Self>
    ) -> Work<Machine.Action, Entry> {
        // While a session is ending, another thread may already have entered the queue in the next session. Ignore late
        // responses from the old one.
        guard entry == nil || entry === core.entry else { return Work(actions: []) }
        let validity = core.hasFinishedWait ? nil : core.entry?.session.leaseValidity
        let isValid = validity?.isValid(at: .now, confirmed: configuration.waitsForConfirmedLease) ?? false
        // A grant has three actions.
        core.machine.actions.reserveCapacity(3)
        var work = Work(actions: core.machine.handle(event, leaseIsValid: isValid), entry: core.entry)
        guard core.entry != nil else { return work }
        let subscriptions = core.machine.subscriptions
        if subscriptions != core.subscriptions {
            work.change = subscriptions == .none ? .cleared : .updated
            core.subscriptions = subscriptions
        }
        return work
    }

    private func execute(_ work: Work<Machine.Action, Entry>) {
        // Add subscriptions before performing the actions, because one of the actions may be the grant. Clear them
        // after the actions, so that clearing does not delay the next contender.
        if work.change == .updated { syncSubscriptions(of: work.entry) }
        if work.actions.count > 1, let session = work.entry?.session {
            session.batchRequests { for action in work.actions { perform(action, of: work.entry) } }
        } else {
            for action in work.actions { perform(action, of: work.entry) }
        }
        if work.change == .cleared { syncSubscriptions(of: work.entry) }
    }

    private func syncSubscriptions(of entry: Entry?) {
        guard let entry else { return }
        let (subscriptions, old) = withCore { core in
            defer { core.activeSubscriptions = core.subscriptions }
            return (core.subscriptions, core.activeSubscriptions)
        }
        updateSubscriptions(subscriptions, replacing: old, of: entry)
    }

    /// Queues an event ahead of those from other threads, which may report later changes. Only the thread that is
    /// currently processing the machine's events may call this method.
    func prependEvent(_ event: Machine.Event, of entry: Entry) {
        withCore { $0.inbox.insert((event, entry), at: 0) }
    }
}
