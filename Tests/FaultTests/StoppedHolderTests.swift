import Glibc
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

extension FaultTests {
    /// Tests holders whose processes are suspended.
    @Suite struct StoppedHolders {
        @Test(.runsInOwnProcess)
        func `A holder suspended for longer than its session timeout detects the loss on resuming`() async throws {
            try await TestServer.with { server in
                let stopped = Task {
                    // Do not capture the child's output, which would occupy the cooperative pool's threads until it
                    // exits.
                    await #expect(processExitsWith: .success) { [servers = server.connectString as String] in
                        try await ZooKeeperClient.with(.quiet(servers, sessionTimeout: .seconds(2))) { client in
                            let stock = try NodePath("/stock")
                            try await client.create(stock)
                            let lease = try await client.lock("/lock").acquire()
                            try await client.create(
                                NodePath("/token"), data: Array(String(lease.fencingToken.rawValue).utf8))
                            var sale = Transaction()
                            sale.set(stock, data: [1])
                            #expect(system("(sleep 5; kill -CONT \(getpid())) >/dev/null 2>&1 &") == 0)
                            raise(SIGSTOP)
                            #expect(throws: LockError.self) { try lease.checkHeld() }
                            // The server has closed the connection, but the client may or may not have noticed yet.
                            await #expect(throws: ZooKeeperError.self) {
                                _ = try await client.commit(lease.guard(sale))
                            }
                            #expect(try await client.get(stock).stat.version == 0)
                        }
                    }
                }
                try await ZooKeeperClient.with(.quiet(server.connectString)) { client in
                    let path = try NodePath("/token")
                    try await waitUntil(every: .milliseconds(20)) { try await client.exists(path) != nil }
                    let written = String(decoding: try await client.get(path).data, as: UTF8.self)
                    let token = try #require(Int64(written))
                    let lease = try await client.lock("/lock").acquire(timeout: .seconds(30))
                    print("stopped holder's token \(token), next holder's token \(lease.fencingToken.rawValue)")
                    #expect(lease.fencingToken.rawValue > token)
                    await lease.release()
                    _ = await stopped.value
                }
            }
        }
    }
}
