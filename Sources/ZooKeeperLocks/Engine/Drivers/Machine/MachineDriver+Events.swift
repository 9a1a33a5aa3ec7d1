import ZooKeeper

/// Whether an event changed the machine's subscriptions and, if so, whether any remain.
private enum SubscriptionChange {
    case unchanged, updated, cleared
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
        var actions: [Machine.Action] = []
        var change = SubscriptionChange.unchanged
        var currentEntry: Entry?
        var hasWork = withCore { core in
            guard !core.isBusy else {
                core.inbox.append((event, entry))
                return false
            }
            core.isBusy = true
            currentEntry = core.entry
            change = handle(event, entry, &core, into: &actions)
            return true
        }
        var contenderToResume: Contender?
        var idleHandlers: [@Sendable () -> Void] = []
        while hasWork {
            execute(&actions, change, of: currentEntry)
            hasWork = withCore { core in
                // Pass the emptied array back to the machine, so that the next event reuses its capacity.
                if actions.capacity > 0 { swap(&core.machine.actions, &actions) }
                guard let (event, entry) = core.inbox.popFirst() else {
                    core.isBusy = false
                    // Free the buffer, which would waste memory in each of thousands of waiting contenders.
                    if !core.hasFinishedWait, core.machine.hasWaited { core.machine.actions = [] }
                    swap(&contenderToResume, &core.contenderToResume)
                    swap(&idleHandlers, &core.idleHandlers)
                    return false
                }
                currentEntry = core.entry
                change = handle(event, entry, &core, into: &actions)
                return true
            }
        }
        if let contenderToResume { ticket.finish(.entered(contenderToResume)) }
        for body in idleHandlers { body() }
    }

    /// Passes one event to the machine, and stores the resulting actions in `actions`.
    ///
    /// - Parameter entry: The entry that the event belongs to, or `nil` if the event does not come from an entry.
    private func handle(
        _ event: Machine.Event, _ entry: Entry?, _ core: inout DriverCore<Self>, into actions: inout [Machine.Action]
    ) -> SubscriptionChange {
        // While a session is ending, another thread may already have entered the queue in the next session. Ignore late
        // responses from the old one.
        guard entry == nil || entry === core.entry else { return .unchanged }
        // Only a grant needs the lease, and none follows the end of the wait.
        let validity = core.hasFinishedWait ? nil : core.entry?.session.leaseValidity
        let isValid = validity?.isValid(at: .now) ?? false
        // A grant has three actions.
        core.machine.actions.reserveCapacity(3)
        actions = core.machine.handle(event, leaseIsValid: isValid)
        guard core.entry != nil else { return .unchanged }
        let subscriptions = core.machine.subscriptions
        if subscriptions == core.subscriptions { return .unchanged }
        return subscriptions == Subscriptions() ? .cleared : .updated
    }

    /// Performs the actions, and leaves the array empty.
    private func execute(_ actions: inout [Machine.Action], _ change: SubscriptionChange, of entry: Entry?) {
        func performActions() {
            // Removing the actions one by one moves them, whereas iterating would copy each.
            if actions.count > 1 { actions.withUnsafeMutableBufferPointer { $0.reverse() } }
            while !actions.isEmpty { perform(actions.removeLast(), of: entry) }
        }
        // Add subscriptions before performing the actions, because one of the actions may be the grant. Clear them
        // after the actions, so that clearing does not delay the next contender.
        if change == .updated { syncSubscriptions(of: entry) }
        if actions.count > 1, let session = entry?.session {
            session.batchRequests(performActions)
        } else {
            performActions()
        }
        if change == .cleared { syncSubscriptions(of: entry) }
    }

    /// Queues an event ahead of those from other threads, which may report later changes. Only the thread that is
    /// currently processing the machine's events may call this method.
    func prependEvent(_ event: Machine.Event, of entry: Entry) {
        withCore { $0.inbox.prepend((event, entry)) }
    }
}
