import FoundationEssentials
import Glibc
import Subprocess
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// `zklock ls`, `watch` and `break`.
@Suite(.startsServers) struct ZklockQueueTests {
    private struct Contender: Decodable {
        var node: String
        var token: Int64
        var ahead: Int
        var holds: Bool
        var enteredMs: Int64?
        var holdingSinceMs: Int64?
        var label: String?
        var path: String?
        var key: String?
        var waiting: Int?
    }

    private struct Queue: Decodable {
        var event: String
        var contenders: [Contender]
    }

    private func contenders(_ output: String) throws -> [Contender] {
        try output.split(separator: "\n").map { try JSONDecoder().decode(Contender.self, from: Data($0.utf8)) }
    }

    /// Runs `body` with a zklock runner, a command for it to run, and a configuration with an empty chroot.
    private func withZklock(
        _ body: (Zklock, BlockingCommand, ZooKeeperClient.Configuration) async throws -> Void
    ) async throws {
        try await SharedServer.withRoot { configuration in
            try await withDirectory { directory in
                try await body(try Zklock(configuration), BlockingCommand(in: directory), configuration)
            }
        }
    }

    /// Returns the number of sessions watching the znode of the `/x` contender that has `token`.
    private func watchers(of token: Int64, _ configuration: ZooKeeperClient.Configuration) async throws -> Int {
        let queue = try await ZooKeeperClient.with(configuration) { try await $0.queue(of: NodePath("/x")) }
        let entry = try #require(queue.entries.first { $0.fencingToken.rawValue == token })
        let watched = try await SharedServer.server.value.fourLetterWord("wchp").split(separator: "\n")
        guard let line = watched.firstIndex(where: { $0.hasSuffix(entry.node.string) }) else { return 0 }
        return watched[(line + 1)...].prefix { $0.hasPrefix("\t") }.count
    }

    @Test(arguments: ["/", "/x"], [false, true])
    func witnessWithoutAContenderIsReportedAsBlockingItsLock(root: String, hasWaiter: Bool) async throws {
        try await withZklock { zklock, _, configuration in
            try await ZooKeeperClient.with(configuration) { client in
                let path = try NodePath("/x")
                let witness = try path.appending("_w_00000000-0000-4000-8000-000000000001-lock-2147483647")
                try await client.create(path)
                try await client.create(witness, mode: .ephemeral)
                let waiter = Task { if hasWaiter { try await client.lock("/x").withLock { _ in } } }
                if hasWaiter { try await waitForChildren(of: path, client, count: 1) }

                let listing = try await zklock.run(["ls", root])
                #expect(listing.status == 0)
                #expect(listing.error.contains("/x is blocked by a witness") && listing.error.contains(witness.string))
                #expect(!listing.error.contains("no locks are held"))

                try await client.delete(witness)
                try await waiter.value
            }
        }
    }

    @Test func listOfIdleJobsDoesNotSuggestThatNothingWasFound() async throws {
        try await withZklock { zklock, _, _ in
            try await zklock.check("run --once-per 1d /jobs/report -- true")
            let listing = try await zklock.run(["ls", "/jobs"])
            #expect(listing.output.contains("/jobs/report"))
            #expect(listing.error == "")
        }
    }

    @Test func locksAndQueuesAreListed() async throws {
        try await withZklock { zklock, command, configuration in
            let nothing = try await zklock.run(["ls"])
            #expect(nothing.status == 0 && nothing.output == "")
            let run = ["run", "--label", "first", "/a/x", "--"] + command.arguments
            let ended = try await zklock.run(run) { _ in
                try await ZooKeeperClient.with(configuration) { client in
                    let waiter = Task { try await client.lock("/a/x").acquire() }
                    var changes = client.queueChanges(of: try NodePath("/a/x")).makeAsyncIterator()
                    while try await changes.next()?.entries.count != 2 {}
                    let queue = try contenders(try await zklock.run(["ls", "/a/x", "--json"]).output)
                    #expect(queue.map(\.holds) == [true, false])
                    #expect(queue.map(\.ahead) == [0, 1])
                    #expect(queue.first?.label == "first")
                    #expect(queue[0].token < queue[1].token)
                    #expect(queue[0].holdingSinceMs == queue[0].enteredMs && queue[1].holdingSinceMs == nil)
                    let locks = try contenders(try await zklock.run(["ls", "/", "--json"]).output)
                    #expect(locks.map(\.path) == ["/a/x"])
                    #expect(locks.map(\.waiting) == [1])
                    let table = try await zklock.run(["ls", "/a/x"])
                    #expect(table.output.contains("holds for ") && table.output.contains("(first)"), "\(table.output)")
                    command.finish()
                    await (try waiter.value).release()
                }
            }
            #expect(ended.status == 0)
        }
    }

    @Test func escapedKeysAreListed() async throws {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            try await ZooKeeperClient.with(configuration) { client in
                let orders = try client.keyedLock("/orders")
                let leases = try await [orders.acquire("4711"), orders.acquire("eu/42")]
                let locks = try contenders(try await zklock.run(["ls", "/orders", "--json"]).output)
                #expect(locks.map(\.path) == ["/orders/4711", "/orders/eu%2F42"])
                #expect(locks.map(\.key) == [nil, "eu/42"])
                let queue = try contenders(try await zklock.run(["ls", "/orders/eu%2F42", "--json"]).output)
                #expect(queue.map(\.key) == ["eu/42"])
                for path in ["/orders", "/orders/eu%2F42"] {
                    let table = try await zklock.run(["ls", path]).output
                    #expect(table.contains(" eu/42"), "\(table)")
                }
                for lease in leases { await lease.release() }
            }
        }
    }

    @Test func watchReportsEachChange() async throws {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            try await ZooKeeperClient.with(configuration) { client in
                let lock = try client.lock("/x")
                let result = try await Subprocess.run(
                    .name("env"),
                    arguments: Arguments(["ZKLOCK_SERVERS=\(zklock.servers)", zklock.path, "watch", "/x", "--json"]),
                    input: .none, output: .sequence, error: .discarded
                ) { execution in
                    var sizes: [Int] = []
                    var lease: Lease?
                    for try await line in execution.standardOutput.strings() {
                        let queue = try JSONDecoder().decode(Queue.self, from: Data(line.utf8))
                        sizes.append(queue.contenders.count)
                        switch sizes {
                        case [0]: lease = try await lock.acquire()
                        case [0, 1]:
                            #expect(queue.contenders.first?.token == lease?.fencingToken.rawValue)
                            await lease?.release()
                        case [0, 1, 0]: try execution.send(signal: .interrupt)
                        default: break
                        }
                    }
                    return sizes
                }
                #expect(result.closureResult == [0, 1, 0])
            }
        }
    }

    @Test func breakRequiresTheMatchingToken() async throws {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            let ended = try await zklock.run([
                "run", "--kill-after", "300ms", "/x", "--", "sh", "-c", "echo ready; sleep 60",
            ]) { _ in
                let holder = try #require(try contenders(try await zklock.run(["ls", "/x", "--json"]).output).first)
                let wrong = try await zklock.run(["break", "/x", "--token", "\(holder.token + 1)"])
                #expect(wrong.status == 125)
                #expect(wrong.error.contains("\(holder.token)"), "\(wrong.error)")
                let still = try await zklock.run(["ls", "/x", "--json"])
                #expect(try contenders(still.output).first?.token == holder.token)
                let right = try await zklock.run(["break", "/x", "--token", "\(holder.token)"])
                #expect(right.status == 0, "\(right.error)")
            }
            #expect(ended.status == 123, "\(ended.error)")
            #expect(ended.elapsed < .seconds(20))
        }
    }

    @Test func breakDoesNothingIfTheHolderLeavesDuringTheGracePeriod() async throws {
        try await withZklock { zklock, command, configuration in
            let ended = try await zklock.run(["run", "--ignore-revocation", "/x", "--"] + command.arguments) { _ in
                let holder = try #require(try contenders(try await zklock.run(["ls", "/x", "--json"]).output).first)
                async let breaking = zklock.run(["break", "/x", "--token", "\(holder.token)", "--grace", "60s"])
                // Wait until `break` is watching the znode, in addition to the holder.
                try await waitUntil(every: .milliseconds(20)) {
                    try await watchers(of: holder.token, configuration) >= 2
                }
                command.finish()
                let broken = try await breaking
                #expect(broken.status == 0)
                #expect(broken.error.contains("by itself"), "\(broken.error)")
                #expect(broken.elapsed < .seconds(50))
            }
            #expect(ended.status == 0)
        }
    }

    @Test func revokeLetsTheCommandExitGracefully() async throws {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            let command = "trap 'echo tidy; exit 7' TERM; echo ready; while :; do sleep 0.05; done"
            let ended = try await zklock.run(["run", "/x", "--", "sh", "-c", command]) { _ in
                let asked = try await zklock.run(["revoke", "/x", "--reason", "hot\u{7}fix", "--wait", "20s"])
                #expect(asked.status == 0, "\(asked.error)")
                #expect(asked.error.contains("has left the queue"), "\(asked.error)")
            }
            #expect(ended.status == 7)
            #expect(ended.output.contains("tidy"))
            #expect(ended.error.contains(": hot?fix"), "\(ended.error)")
            let free = try await zklock.run(["revoke", "/x"])
            #expect(free.status == 0)
            #expect(free.error.contains("free"), "\(free.error)")
        }
    }

    @Test func ignoreRevocationKeepsTheLock() async throws {
        try await withZklock { zklock, command, _ in
            let ended = try await zklock.run(["run", "--ignore-revocation", "/x", "--"] + command.arguments) { _ in
                let asked = try await zklock.run(["revoke", "/x", "--wait", "100ms"])
                #expect(asked.status == 124, "\(asked.error)")
                let table = try await zklock.run(["ls", "/x"])
                #expect(table.output.contains("(revocation requested)"), "\(table.output)")
                let wrong = try await zklock.run(["revoke", "/x", "--token", "1"])
                #expect(wrong.status == 125)
                #expect(wrong.error.contains("no contender has token 1"), "\(wrong.error)")
                command.finish()
            }
            #expect(ended.status == 0, "\(ended.error)")
        }
    }

    @Test func privateLockDeniesOtherUsers() async throws {
        try await withZklock { zklock, command, _ in
            try await withDirectory { directory in
                let file = "\(directory)/auth"
                #expect(FileManager.default.createFile(atPath: file, contents: Data("me:secret\n".utf8)))
                let run = ["run", "--private", "--auth-file", file, "/x", "--"] + command.arguments
                let ended = try await zklock.run(run) { _ in
                    let otherUser = try await zklock.runRetryingConnection(["run", "--try", "/x", "--", "true"])
                    #expect(otherUser.status == 125)
                    #expect(otherUser.error.contains("notAuthorized"), "\(otherUser.error)")
                    let sameUser = try await zklock.runRetryingConnection([
                        "run", "--try", "--auth-file", file, "/x", "--", "true",
                    ])
                    #expect(sameUser.status == 124, "\(sameUser.error)")
                    command.finish()
                }
                #expect(ended.status == 0, "\(ended.error)")
            }
        }
    }

    @Test func doctorPassesAHealthyServerAndFailsAnUnreachableOne() async throws {
        try await SharedServer.withRoot { configuration in
            let good = try await Zklock(configuration).run(["doctor"])
            #expect(good.status == 0, "\(good.output)")
            #expect(good.output.contains("is standalone"), "\(good.output)")
            #expect(good.output.contains("a new lock at /zklock-doctor/"), "\(good.output)")
            let left = try await ZooKeeperClient.with(configuration) { try await $0.children(.root) }
            #expect(left == [])
        }
        let bad = try await Zklock(.quiet("127.0.0.1:1")).run(["doctor"])
        #expect(bad.status == 125)
        #expect(bad.output.contains("127.0.0.1:1 does not respond"), "\(bad.output)")
    }

    @Test func concurrentHoldersAreNotListedAsWaiting() async throws {
        try await SharedServer.withRoot { configuration in
            try await ZooKeeperClient.with(configuration) { client in
                let (semaphore, lock) = (try client.semaphore("/x", permits: 3), try client.readWriteLock("/y"))
                let leases = try await [
                    semaphore.acquire(permits: 2), semaphore.acquire(),
                    lock.readLock.acquire(), lock.readLock.acquire(),
                ]
                async let waiter = semaphore.acquire()
                _ = try await Zklock.queue(client) { $0.entries.count == 3 }
                let listed = try await Zklock(configuration).run(["ls", "--json"]).output
                #expect(listed.contains(#""/x","waiting":1,"#) && listed.contains(#""/y","waiting":0,"#), "\(listed)")
                for lease in leases { await lease.release() }
                try await waiter.release()
            }
        }
    }
}
