import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

@Suite(.startsServers) struct RestartOrderTests {
    /// Adjacent waiters use different sessions, so every handover goes through the server.
    @Test func waitersOfSeveralClientsKeepTheirOrderAcrossARestart() async throws {
        let count = 30
        try await TestServer.withLongSessions { server, configuration in
            var clients: [ZooKeeperClient] = []
            for _ in 0..<4 { clients.append(try await ZooKeeperClient.connect(configuration)) }
            let head = try await clients[0].lock("/lock").acquire()
            let served = Recorder<Int>()
            try await withThrowingTaskGroup { group in
                for number in 1...count {
                    let lock = try clients[number % clients.count].lock("/lock")
                    group.addTask {
                        try await lock.withLock { _ in
                            if served.append(number) == count / 2 { try await server.restart() }
                        }
                    }
                    try await waitForChildren(of: lock, count: number + 1)
                }
                try await server.restart()
                await head.release()
                for try await _ in group {}
            }
            #expect(served.all == Array(1...count))
            for client in clients { await client.close() }
        }
    }
}
