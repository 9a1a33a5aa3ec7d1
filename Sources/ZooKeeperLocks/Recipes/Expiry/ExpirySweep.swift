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
    private let progressType: any SweepProgress.Type
    let remove: Removal

    /// - Parameter lifetime: The time after which a child expires.
    init(under parent: NodePath, lifetime: Duration, progress: any SweepProgress.Type, remove: @escaping Removal) {
        progressType = progress
        self.parent = parent
        self.lifetime = lifetime.bounded
        self.remove = remove
    }

    /// The time in which every child is inspected once. A child is therefore inspected three times before it is deleted.
    var period: Duration { max(lifetime / 2, Self.minimumPeriod) }

    /// Makes the client take part in the sweep until a child that it may just have written has been deleted.
    ///
    /// - Parameter lifetime: The lifetime of that child, if it has its own.
    func recordWrite(lasting lifetime: Duration?, on client: ZooKeeperClient) {
        let longest = max(lifetime?.bounded ?? .zero, self.lifetime)
        takePart(for: longest + period * 2, on: client)
    }

    /// Makes the client perform the steps that are due now or within `length`.
    func takePart(for length: Duration, on client: ZooKeeperClient) {
        let sweeps = client.attachments.value(of: ExpirySweeps.self) { ExpirySweeps() }
        sweeps.run(self, until: .now + length.bounded, on: client)
    }

    /// Performs a step if one is due.
    ///
    /// - Parameter mustStop: Whether to leave the rest of the step to other clients.
    /// - Returns: The time until the next step, or `nil` if another client is performing this one, or has crashed in it.
    func step(on client: ZooKeeperClient, mustStop: () -> Bool) async throws -> Duration? {
        let progress = progressType.init(under: parent, client)
        guard let (position, childCount) = try await progress.read() else { return period }
        let length = SweepPlan.stepLength(period: period.milliseconds, childCount: childCount)
        // This time only decides when to look. The fence reads the servers' clock before anything is deleted.
        let lag = (client.serverClock.estimate ?? Owner.milliseconds) - position
        if (-ServerClock.tolerance..<length).contains(lag) { return .milliseconds(length - lag) }

        let start = ContinuousClock.now
        var denial: LockError?
        let isPerformed = try await progress.takeTurn { fence, position in
            let names = try await fence.listChildren(on: client).filter { progressType.mayExpire($0) }
            var plan = SweepPlan(names: names, period: period.milliseconds, position: position, now: fence.time)
            while let batch = plan.next() {
                do {
                    try await remove(batch.names, fence, client)
                } catch LockError.session(let error) where error.code == .notAuthorized {
                    denial = .session(error)
                }
                await progress.write(batch.position)
                if mustStop() { break }
            }
        }
        if let denial { throw denial }
        return isPerformed ? .milliseconds(length) - (.now - start) : nil
    }
}
