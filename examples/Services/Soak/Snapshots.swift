import ExampleSupport
import ZooKeeper
import ZooKeeperTestKit

/// Makes the servers' snapshots frequent and slow, so that a restarted server replays changes that its snapshot already has.
enum Snapshots {
    static func configure(_ server: inout TestServer.Configuration) {
        server.additionalSettings["snapCount"] = "10000"
        // Each snapshot starts a log file, for which a server would reserve 64 MB.
        server.additionalSettings["preAllocSize"] = "1024"
        // Compression makes a snapshot slow to write, but small on disk.
        server.jvmOptions.append("-Dzookeeper.snapshot.compression.method=gz")
    }

    /// Stores 32 MB under a name that a snapshot contains before the locks.
    static func prolong(in environment: ExampleEnvironment) async throws {
        try await ZooKeeperClient.with(environment.configuration("soak")) { client in
            let data = [UInt8](repeating: 0, count: 200_000)
            try await client.create("/p")
            for index in 0..<160 { try await client.create("/p/\(index)", data: data) }
        }
    }
}
