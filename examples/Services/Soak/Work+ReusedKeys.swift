import ExampleSupport
import Logging
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

extension Work {
    /// The number of keys that each worker keeps reusing.
    static let reusedKeyCount: Int = 24

    /// Recreates the path of one of the worker's keys, and often holds it for long enough to span a server's restart.
    func reuseKey(_ index: Int, _ random: inout SeededGenerator) async throws {
        let lock = try client.keyedLock(Paths.reusedKeys)
        let key = "\(assignment.number)-\(index)"
        let longest = min(.seconds(Double.random(in: 5...25, using: &random)), assignment.end - .now)
        try await Task.sleep(for: .milliseconds(Int.random(in: 0...120, using: &random)))
        try await attempt([lock.path(of: key).string], for: Bool.random(using: &random) ? longest : .zero) { body in
            try await lock.withLock(key) { await body($0) }
        }
    }

    /// Tries the worker's keys through another session on a random server, because clients leave a server that restarts.
    func tryReusedKeys(_ random: inout SeededGenerator) async throws {
        try await Task.sleep(for: .seconds(1))
        var configuration = try assignment.environment.configuration("soak")
        configuration.servers = String(configuration.servers.split(separator: ",").shuffled(using: &random)[0])
        configuration.connectTimeout = .seconds(1)
        configuration.logger.logLevel = .critical
        try await ZooKeeperClient.with(configuration) { other in
            let lock = try other.keyedLock(Paths.reusedKeys)
            await withDiscardingTaskGroup { group in
                for index in 0..<Self.reusedKeyCount {
                    group.addTask { try? await tryIfQueueStaysEmpty("\(assignment.number)-\(index)", of: lock) }
                }
            }
        }
    }

    /// A queue stays empty on a server that has lost the holder's znode. Trying every key would keep its path from being deleted.
    private func tryIfQueueStaysEmpty(_ key: String, of lock: KeyedLock) async throws {
        let path = try lock.path(of: key)
        guard let stat = try await lock.client.exists(path), stat.numChildren == 0 else { return }
        try await Task.sleep(for: .milliseconds(200))
        guard try await lock.client.exists(path) == stat else { return }
        try await attempt([path.string], for: .zero) { body in
            try await lock.withLock(key, timeout: .zero) { await body($0) }
        }
    }
}
