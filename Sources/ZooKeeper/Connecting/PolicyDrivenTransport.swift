/// A transport that opens and closes its connections as a ``ConnectionPolicy`` decides.
protocol PolicyDrivenTransport: NetworkTransport {
    /// Accesses the policy. The timer thread calls this, so it must not wait for I/O or for the C client.
    func withPolicy<Result: Sendable>(_ body: (inout ConnectionPolicy) -> Result) -> Result

    /// Makes the event loop perform the policy's next actions.
    func schedulePolicy()
}

extension PolicyDrivenTransport {
    var targets: [ServerTarget] { withPolicy { $0.rotation.targets } }
    var connectedTarget: ServerTarget? { withPolicy { $0.connection?.target } }
    var departure: Departure? { withPolicy { $0.departure } }
    var connectionFailures: [ConnectionFailure] { withPolicy { $0.failures(at: .now) } }
    var rejection: ZooKeeperError? { withPolicy { $0.rejection } }

    func refreshTargets(_ targets: [ServerTarget], pendingNames: [String]) {
        updatePolicy { policy in
            policy.pendingNames = pendingNames
            policy.refreshTargets(targets)
        }
    }

    func replaceTargets(_ targets: [ServerTarget]) {
        updatePolicy { $0.replaceTargets(targets, chance: .random(in: 0..<1)) }
    }

    func leaveServer(because reason: Departure.Reason) { updatePolicy { $0.leave(because: reason) } }
    func failOver(to target: ServerTarget) { updatePolicy { $0.failOver(to: target, at: .now) } }
    func setMayFillWindow(_ mayFill: Bool) { updatePolicy { $0.mayFillWindow = mayFill } }
    func suspendConnection() { updatePolicy { $0.suspend() } }
    func resumeConnection() { updatePolicy { $0.resume() } }

    /// Records an event, from any thread.
    func updatePolicy(_ change: (inout ConnectionPolicy) -> Void) {
        withPolicy(change)
        schedulePolicy()
    }

    /// Performs ``ConnectionPolicy/Action/checkSettings(_:)``. `check` may block.
    func checkSettings(
        for target: ServerTarget, on workers: HandshakeWorkers,
        _ check: @escaping @Sendable () throws(ConnectionFailure) -> Void
    ) {
        _ = workers.submit { [weak self] in
            guard case .failure(let failure) = Result(catching: check) else { return }
            self?.updatePolicy { $0.recordInvalidSettings(for: target, failure, at: .now) }
        }
    }
}
