import Foundation
import ZooKeeper
import ZooKeeperFaultKit
import ZooKeeperLocks
import ZooKeeperTestKit

/// The benchmark contender for the test kits. Usage: `kit-contender SESSION-TIMEOUT-MS HOST:PORT`.
@main
struct KitContender {
    struct Request: Decodable {
        enum Workload: String, Decodable {
            case memoryEnsemble = "memory-ensemble"
            case faultProxy = "fault-proxy"
        }

        var workload: Workload
        var path: String
        var count: Int
    }

    static func main() async throws {
        let port = CommandLine.arguments.last?.split(separator: ":").last.flatMap { Int($0) } ?? 2181
        while let line = readLine() {
            let request = try JSONDecoder().decode(Request.self, from: Data(line.utf8))
            let elapsed = try await perform(request, serverPort: port)
            let response = ["grants": request.count, "elapsed_ns": Int(elapsed / .nanoseconds(1))]
            try FileHandle.standardOutput.write(contentsOf: JSONEncoder().encode(response) + Data("\n".utf8))
        }
    }

    private static func perform(_ request: Request, serverPort: Int) async throws -> Duration {
        switch request.workload {
        case .memoryEnsemble: try await MemoryEnsemble().with { try await lockKeys(request, $0) }
        case .faultProxy:
            try await FaultProxy.with(to: "127.0.0.1", serverPort) { proxy in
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
