import ZooKeeper

/// The ongoing services that a machine requires from its session, in addition to responses.
struct Subscriptions: Equatable, Sendable {
    /// The names of the contender's znodes that the session checks with its heartbeats, in the order of their queues.
    var heartbeatNodes = ShortList<String>()
    /// Whether those znodes hold the lock.
    var isHeld = false
}

extension MachineDriver {
    /// Applies the machine's subscriptions to the session. The machine has not handled another event in the meantime,
    /// because this thread is the only one that runs it.
    func syncSubscriptions(of entry: Entry?) {
        guard let entry else { return }
        var new = Subscriptions()
        var old = Subscriptions()
        let holder = withCore { core in
            new = core.machine.subscriptions
            swap(&old, &core.subscriptions)
            core.subscriptions = new
            return new.isHeld ? core.contender : nil
        }
        guard new != old else { return }
        var monitored = new.heartbeatNodes.map { startMonitoring($1, in: $0, for: holder, entry) }
        withCore { swap(&$0.monitoredNodes, &monitored) }
        monitored.forEach(entry.session.stopMonitoring)
    }

    /// Has the session's heartbeats check a znode. If the lock is not held, `holder` is `nil` and nothing is posted.
    private func startMonitoring(_ name: String, in queue: Int, for holder: Contender?, _ entry: Entry)
        -> Session.MonitoredNodeID
    {
        let node = node(name, in: queue)
        guard let holder else { return entry.session.startMonitoring(node, onEnd: nil) }
        return entry.session.startMonitoring(node) { event in
            switch event {
            // This bypasses the driver, which another thread may be running.
            case .mustStop(let sessionEnd): holder.stop(because: LossReason(sessionEnd: sessionEnd))
            case .leaseEnded: entry.post(.leaseEnded(.leaseExpired))
            case .nodeDeleted: entry.post(.inQueue(queue, .nodeMissing(name)))
            }
        }
    }

    /// Reports that one of the contender's znodes no longer exists, which ends the lease.
    func reportMissingNode(_ node: NodePath) {
        guard let queue = paths.firstIndex(where: { $0 == node.parent }) else { return }
        post(.inQueue(queue, .nodeMissing(String(node.name))))
    }
}
