import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit
import _ZooKeeperMutex

@testable import ZooKeeperLocks

/// The instances of a shard group on one in-memory ensemble. It checks each start of a shard against the earlier ones.
final class ShardFleet: Sendable {
    typealias Work = @Sendable (_ shard: Int, Lease) async throws -> Void

    struct Instance {
        var client: ZooKeeperClient
        var task: Task<Void, any Error>
    }

    private struct Run {
        var instance: String
        var lease: Lease
        var hasEnded = false
    }

    static let idle: Work = { _, _ in _ = await Promise<Void>().valueUnlessCancelled() }

    let ensemble = MemoryEnsemble()
    let log = Recorder<String>()
    let starts = Counter()
    private let count: Int
    private let latestRuns = Locked([Int: Run]())
    private let instances = Locked([Instance]())

    private init(count: Int) { self.count = count }

    static func with(shards count: Int, _ body: (ShardFleet) async throws -> Void) async throws {
        let fleet = ShardFleet(count: count)
        let result = await Result(awaiting: { try await body(fleet) })
        for instance in fleet.instances.withLock({ $0 }) {
            instance.task.cancel()
            await instance.client.close()
        }
        try result.get()
    }

    /// The instance that runs each shard.
    var owners: [Int: String] {
        latestRuns.withLock { $0 }.filter { !$0.value.hasEnded && $0.value.lease.isHeld }.mapValues(\.instance)
    }

    /// - Parameter configure: By default, no member is ever skipped, so that a slow machine moves no further shards.
    @discardableResult
    func start(
        _ name: String, count: Int? = nil, ephemeralBytes: Int? = nil, options: ShardGroup.Options = .init(),
        configure: (inout ShardGroup) -> Void = { _ in },
        work: @escaping Work = idle
    ) async throws -> Instance {
        var configuration = MemoryEnsemble.testConfiguration.logging(to: log)
        if let ephemeralBytes { configuration.maximumEphemeralBytes = ephemeralBytes }
        let client = try await ensemble.connect(configuration)
        var group = try client.shards("/shards", count: count ?? self.count, options: options)
        group.patience = .seconds(3600)
        configure(&group)
        let task = Task { [group] in
            try await group.run { shard, lease in
                self.recordStart(of: shard, Run(instance: name, lease: lease))
                defer { self.recordEnd(of: shard, lease) }
                try await work(shard, lease)
            }
        }
        let instance = Instance(client: client, task: task)
        instances.withLock { $0.append(instance) }
        return instance
    }

    /// Waits until each shard runs on one of these instances, and their shares differ by at most one.
    func waitForEvenShares(of names: String..., shards: Int? = nil) async throws {
        try await waitUntil {
            let owners = owners.values
            let shares = names.map { name in owners.count { $0 == name } }
            return shares.reduce(0, +) == (shards ?? count) && (shares.max() ?? 0) - (shares.min() ?? 0) <= 1
        }
    }

    private func recordStart(of shard: Int, _ run: Run) {
        starts.add()
        guard let previous = latestRuns.withLock({ $0.updateValue(run, forKey: shard) }) else { return }
        #expect(previous.lease.fencingToken < run.lease.fencingToken)
        #expect(previous.hasEnded || previous.lease.currentLoss() != nil || previous.instance == "killed")
    }

    private func recordEnd(of shard: Int, _ lease: Lease) {
        latestRuns.withLock { if $0[shard]?.lease.fencingToken == lease.fencingToken { $0[shard]?.hasEnded = true } }
    }
}
