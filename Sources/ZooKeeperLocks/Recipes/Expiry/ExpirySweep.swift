import ZooKeeper

/// Deletes the expired children of a parent in the background, in steps that all of its clients share.
///
/// ``SweepPlan`` selects the children of a step, and ``ExpirySweeps`` runs the steps of one client.
final class ExpirySweep: Sendable {
    /// Deletes those of the children that have expired. An error with the code `notAuthorized` does not end the step.
    typealias Removal = @Sendable (ArraySlice<String>, RemovalFence, ZooKeeperClient) async throws -> Void

    private static let minimumPeriod: Duration = .milliseconds(500)

    let parent: NodePath
    let lifetime: Duration
    private let remove: Removal

    /// - Parameter lifetime: The time after which a child expires.
    init(under parent: NodePath, lifetime: Duration, remove: @escaping Removal) {
        self.parent = parent
        self.lifetime = lifetime.bounded
        self.remove = remove
    }

    /// The time in which every child is inspected once. A child is therefore inspected three times before it is deleted.
    var period: Duration { max(lifetime / 2, Self.minimumPeriod) }

    /// Returns whether a child with this name can belong to the application, rather than to the library.
    static func mayExpire(_ name: String) -> Bool {
        name != SweepPosition.name && name != RemovalFence.lockName && ChildName(name) != .anchor
    }

    /// Makes the client take part in the sweep until a child that it may just have written has been deleted.
    ///
    /// - Parameter lifetime: The lifetime of that child, if it has its own.
    func recordWrite(lasting lifetime: Duration?, on client: ZooKeeperClient) {
        let longest = max(lifetime?.bounded ?? .zero, self.lifetime)
        let sweeps = client.attachments.value(of: ExpirySweeps.self) { ExpirySweeps() }
        sweeps.run(self, until: .now + (longest + period * 2).bounded, on: client)
    }

    /// Performs a step if one is due.
    ///
    /// - Parameter mustStop: Whether to leave the rest of the step to other clients.
    /// - Returns: The time until the next step, or `nil` if another client is performing this one, or has crashed in it.
    func step(on client: ZooKeeperClient, mustStop: () -> Bool) async throws -> Duration? {
        let stored = SweepPosition(under: parent, client)
        guard let (position, childCount) = try await stored.read() else { return period }
        let length = SweepPlan.stepLength(period: period.milliseconds, childCount: childCount)
        // This time only decides when to look. The fence reads the servers' clock before anything is deleted.
        let lag = (client.serverClock.estimate ?? Owner.milliseconds) - position
        if (-ServerClock.tolerance..<length).contains(lag) { return .milliseconds(length - lag) }

        let start = ContinuousClock.now
        let outcome: Void? = try await RemovalFence.with(under: parent, on: client, isHousekeeping: true) { fence in
            try await inspectDueChildren(fence, on: client, mustStop: mustStop)
        }
        return outcome.map { .milliseconds(length) - (.now - start) }
    }

    private func inspectDueChildren(_ fence: RemovalFence, on client: ZooKeeperClient, mustStop: () -> Bool)
        async throws
    {
        let stored = SweepPosition(under: parent, client)
        // Another client may have advanced the position before this one acquired the lock.
        guard let position = try await stored.read()?.position else { return }
        let names = try await fence.listChildren(on: client).filter(Self.mayExpire)
        var plan = SweepPlan(names: names, period: period.milliseconds, position: position, now: fence.time)
        var denial: LockError?
        while let batch = plan.next() {
            do {
                try await remove(batch.names, fence, client)
            } catch LockError.session(let error) where error.code == .notAuthorized {
                denial = .session(error)
            }
            await stored.write(batch.position)
            if mustStop() { break }
        }
        await stored.deleteIfLast(fence)
        if let denial { throw denial }
    }
}
