import ZooKeeper
import ZooKeeperLocks

// Usage: take-lock SERVERS [AUTHORITY-FILE]
let arguments = CommandLine.arguments.dropFirst()
var configuration = ZooKeeperClient.Configuration(servers: arguments.first ?? "localhost:2181")
configuration.connectTimeout = .seconds(60)
configuration.tls = arguments.dropFirst().first.map { TLS(authorityFile: $0) }

try await ZooKeeperClient.with(configuration) { client in
    try await client.lock("/take-lock").withLock(timeout: .seconds(60)) { lease in
        print("holding \(lease.node) with token \(lease.fencingToken)")
    }
}
