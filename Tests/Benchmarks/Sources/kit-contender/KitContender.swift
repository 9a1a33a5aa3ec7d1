import Foundation
import ZooKeeper
import ZooKeeperFaultKit
import ZooKeeperLocks
import ZooKeeperTestKit

/// The benchmark contender for the test kits, and for the recipes that the earlier release lacks, against which `contender`
/// must compile. Usage: `kit-contender SESSION-TIMEOUT-MS HOST:PORT`.
@main
struct KitContender {
    struct Request: Decodable {
        enum Workload: String, Decodable {
            case memoryEnsemble = "memory-ensemble"
            case faultProxy = "fault-proxy"
            case jobSet = "job-set"
            case once, shards
        }

        var workload: Workload
        var path: String
        var count: Int
        var tasks: Int?
    }

    static func main() async throws {
        let server = CommandLine.arguments.last ?? ""
        while let line = readLine() {
            let request = try JSONDecoder().decode(Request.self, from: Data(line.utf8))
            let elapsed = try await perform(request, server: server)
            let response = ["grants": request.count, "elapsed_ns": Int(elapsed / .nanoseconds(1))]
            try FileHandle.standardOutput.write(contentsOf: JSONEncoder().encode(response) + Data("\n".utf8))
        }
    }

    private static func perform(_ request: Request, server: String) async throws -> Duration {
        let configuration = ZooKeeperClient.Configuration(servers: server)
        switch request.workload {
        case .once: return try await ZooKeeperClient.with(configuration) { try await storeResults(request, $0) }
        case .jobSet: return try await ZooKeeperClient.with(configuration) { try await startJobSet(request, $0) }
        case .shards: return try await joinShardGroup(request, configuration)
        case .memoryEnsemble: return try await MemoryEnsemble().with { try await lockKeys(request, $0) }
        case .faultProxy:
            let port = server.split(separator: ":").last.flatMap { Int($0) } ?? 2181
            return try await FaultProxy.with(to: "127.0.0.1", port) { proxy in
                await proxy.delay(.milliseconds(1))
                return try await ZooKeeperClient.with(.init(servers: proxy.connectString)) {
                    try await lockKeys(request, $0)
                }
            }
        }
    }

    /// Starts all calls together, each for its own key.
    private static func lockKeys(_ request: Request, _ client: ZooKeeperClient) async throws -> Duration {
        let lock = try client.keyedLock(request.path)
        return try await ContinuousClock().measure {
            try await withThrowingTaskGroup { group in
                for number in 0..<request.count { group.addTask { try await lock.withLock("key-\(number)") { _ in } } }
                try await group.waitForAll()
            }
        }
    }
}
