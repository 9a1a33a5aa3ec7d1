import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// `zklock test` and `zklock wait`, which inspect a lock without acquiring it.
@Suite(.startsServers) struct ZklockTestAndWaitTests {
    private static let tests = """
        "$ZKLOCK" test /x; printf '%s ' $?
        "$ZKLOCK" test --shared /x; printf '%s ' $?
        "$ZKLOCK" wait --timeout 4s /x; printf '%s ' $?
        "$ZKLOCK" wait --shared --timeout 4s /x; printf '%s ' $?
        """

    @Test(arguments: ["bash", "dash"]) func exitStatusShowsWhetherTheLockIsHeld(shell: String) async throws {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            try await ZooKeeperClient.with(configuration) { client in
                #expect(try await Shell.run(shell, Self.tests, zklock).output == "1 1 0 0 ")
                let lease = try await client.lock("/x").acquire()
                let held = try await Shell.run(shell, Self.tests, zklock)
                #expect(held.output == "0 0 124 124 ")
                #expect(held.error.contains("/x: held by "), "\(held.error)")
                await lease.release()
                let reader = try await client.readWriteLock("/x").readLock.acquire()
                #expect(try await Shell.run(shell, Self.tests, zklock).output == "0 1 124 0 ")
                await reader.release()
                // The subcommands did not join the queue or leave any znodes behind.
                #expect(try await client.queue(of: NodePath("/x")).entries == [])
            }
        }
        let noServer = try await Shell.run(shell, "\"$ZKLOCK\" wait --timeout 200ms /x", Zklock(.quiet("127.0.0.1:1")))
        #expect(noServer.status == 125 && noServer.error != "")
        #expect(noServer.elapsed < .seconds(8))
    }

    @Test func semaphoreCountsAsHeldWhenNoPermitIsFree() async throws {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            try await ZooKeeperClient.with(configuration) { client in
                let semaphore = try client.semaphore("/x", permits: 2)
                let first = try await semaphore.acquire()
                #expect(try await zklock.run(["test", "/x"]).status == 1)
                let second = try await semaphore.acquire()
                #expect(try await zklock.run(["test", "/x"]).status == 0)
                await first.release()
                #expect(try await zklock.run(["wait", "--timeout", "20s", "/x"]).status == 0)
                await second.release()
            }
        }
    }

    @Test func zeroTimeoutChecksWithoutWaiting() async throws {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            #expect(try await zklock.runRetryingConnection(["wait", "--timeout", "0", "/x"]).status == 0)
            try await ZooKeeperClient.with(configuration) { client in
                let lease = try await client.lock("/x").acquire()
                let ended = try await zklock.runRetryingConnection(["wait", "--timeout", "0", "/x"])
                #expect(ended.status == 124 && ended.error.contains("held"), "\(ended.error)")
                await lease.release()
            }
        }
    }

    @Test func waitExitsWhenTheLockIsReleased() async throws {
        // Use a dedicated server, because the test counts all of the server's watches.
        try await TestServer.with { server in
            let configuration = ZooKeeperClient.Configuration.quiet(server.connectString)
            let zklock = try Zklock(configuration)
            try await ZooKeeperClient.with(configuration) { client in
                let lease = try await client.lock("/x").acquire()
                let before = try await watches(server)
                async let waiting = zklock.run(["wait", "--timeout", "60s", "/x"])
                try await waitUntil(every: .milliseconds(20)) { try await watches(server) != before }
                await lease.release()
                let ended = try await waiting
                #expect(ended.status == 0 && ended.output == "" && ended.error == "", "\(ended.error)")
            }
        }
    }

    private func watches(_ server: TestServer) async throws -> Int {
        let line = try await server.fourLetterWord("mntr").split(separator: "\n").first {
            $0.hasPrefix("zk_watch_count")
        }
        return try #require(line?.split(separator: "\t").last.flatMap { Int($0) })
    }
}
