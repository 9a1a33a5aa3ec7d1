import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks

/// `--key`, and the parent of held keys.
@Suite(.startsServers) struct ZklockKeyTests {
    private func withHeldKey(_ body: (Zklock, KeyedLock, Lease) async throws -> Void) async throws {
        try await SharedServer.withRoot { configuration in
            try await ZooKeeperClient.with(configuration) { client in
                let orders = try client.keyedLock("/orders")
                let lease = try await orders.acquire("eu/42")
                try await body(Zklock(configuration), orders, lease)
                await lease.release()
            }
        }
    }

    @Test func keySelectsTheQueueOfTheApplication() async throws {
        try await withHeldKey { zklock, orders, lease in
            let key = ["--key", "eu/42", "/orders"]
            #expect(try await zklock.runRetryingConnection(["run", "--try"] + key + ["--", "true"]).status == 124)
            #expect(try await zklock.runRetryingConnection(["wait", "--timeout", "0"] + key).status == 124)
            #expect(try await zklock.run(["test"] + key).status == 0)
            #expect(try await zklock.run(["ls"] + key).output.contains("holds"))
            #expect(try await zklock.run(["revoke"] + key).error.contains("was asked"))
            #expect(try await zklock.run(["break", "--token", "\(lease.fencingToken)"] + key).status == 0)
            let run = try await zklock.run(["run"] + key + ["--", "printenv", "ZKLOCK_PATH"])
            #expect(try run.output == "\(orders.path(of: "eu/42"))\n")
            #expect(try await zklock.run(["test", "--key", "other"] + key).status == 64)
            #expect(try await zklock.run(["test", "--key", "", "/orders"]).status == 64)
            #expect(try await zklock.run(["run", "--permits", "2"] + key + ["--", "true"]).status == 64)
        }
    }

    @Test func tryDoesNotEnterABusyQueue() async throws {
        try await withHeldKey { zklock, orders, lease in
            let before = try await orders.client.exists(lease.path)?.cversion
            #expect(
                try await zklock.runRetryingConnection(["run", "--try", "\(lease.path)", "--", "true"]).status == 124)
            #expect(try await orders.client.exists(lease.path)?.cversion == before)
        }
    }

    @Test func parentListsOnlyHeldKeysAndKeepsItsExitStatus() async throws {
        try await withHeldKey { zklock, orders, lease in
            _ = try await orders.client.create("/orders/idle")
            for (command, status) in [("test", 1), ("wait", 0), ("revoke", 0)] {
                let result = try await zklock.run([command, "/orders"])
                #expect(result.status == status && result.error.contains("are held ('eu/42')"), "\(result)")
            }
            await lease.release()
            #expect(try await zklock.run(["test", "/orders"]).error.isEmpty)
        }
    }
}
