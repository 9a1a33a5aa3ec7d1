import ZooKeeper

/// The ongoing services that a machine requires from its session, in addition to responses.
struct Subscriptions: Equatable, Sendable {
    /// The names of the contender's znodes that the session checks with its heartbeats, in the order of their queues.
    var heartbeatNodes = ShortList<String>()
    /// Whether those znodes hold the lock.
    var isHeld = false
    /// The names of the znodes that the contender is waiting for, whose holders in this session announce their release.
    var predecessors = ShortList<String>()
}

extension MachineDriver {
    /// Applies the machine's subscriptions to the session. The machine has not handled another event in the meantime,
    /// because this thread is the only one that runs it.
    func syncSubscriptions(of entry: Entry?) {
        guard let entry else { return }
        var (new, old) = (Subscriptions(), Subscriptions())
        withCore { core in
            new = core.machine.subscriptions
            swap(&old, &core.subscriptions)
            core.subscriptions = new
        }
        if new.predecessors != old.predecessors {
            var listeners = new.predecessors.map { _, name in
                entry.services.localHandoff.listen(to: name) { name in
                    // The znodes that one transaction has created can have the same name in several queues.
                    for queue in 0..<entry.driver.queueCount { entry.post(.inQueue(queue, .predecessorYielded(name))) }
                }
            }
            withCore { swap(&$0.listeners, &listeners) }
            listeners.forEach(entry.services.localHandoff.stopListening)
        }
        if new.heartbeatNodes != old.heartbeatNodes || new.isHeld != old.isHeld {
            var monitored = new.heartbeatNodes.map { startMonitoring($1, in: $0, isHeld: new.isHeld, entry) }
            withCore { swap(&$0.monitoredNodes, &monitored) }
            monitored.forEach(entry.session.stopMonitoring)
        }
    }

    private func startMonitoring(_ name: String, in queue: Int, isHeld: Bool, _ entry: Entry) -> Session.MonitoredNodeID
    {
        let node = node(name, in: queue)
        guard isHeld else { return entry.session.startMonitoring(node, onEnd: nil) }
        return entry.session.startMonitoring(node, confirmed: configuration.waitsForConfirmedLease) { end in
            entry.post(end == .leaseEnded ? .leaseEnded(.leaseExpired) : .inQueue(queue, .nodeMissing(name)))
        }
    }

    /// Reports that one of the contender's znodes no longer exists, which ends the lease.
    func reportMissingNode(_ node: NodePath) {
        guard let queue = paths.firstIndex(where: { $0 == node.parent }) else { return }
        post(.inQueue(queue, .nodeMissing(String(node.name))))
    }
}
