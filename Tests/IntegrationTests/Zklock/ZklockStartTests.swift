import FoundationEssentials
import Glibc
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// A guardian that is stopped when the lock is acquired, and therefore reads the start request late.
@Suite(.startsServers) struct ZklockStartTests {
    @Test func guardianResumedAfterLeaseExpiryDoesNotStartTheCommand() async throws {
        try await TestServer.with { server in
            let configuration = ZooKeeperClient.Configuration.quiet(server.connectString)
            let zklock = try Zklock(configuration)
            try await withDirectory { directory in
                let marker = "\(directory)/marker"
                try await ZooKeeperClient.with(configuration) { client in
                    let other = try await client.lock("/x").acquire()
                    async let run = zklock.run(
                        ["run", "-v", "--session-timeout", "4s", "--kill-after", "500ms", "/x", "--", "touch", marker],
                        // Once the lease has expired, zklock resumes the unresponsive guardian.
                        onError: ["obtained": { _ in try server.pause() }])
                    let queue = try await Zklock.queue(client) { $0.entries.count == 2 }
                    let pid = try #require(queue.waiting.first?.owner?.pid)
                    kill(try Zklock.guardian(of: pid), SIGSTOP)
                    await other.release()
                    let ended = try await run
                    try server.resume()
                    #expect(ended.status == 123, "\(ended.error)")
                    #expect(!ended.error.contains("started as process"), "\(ended.error)")
                    #expect(ended.error.contains("the command was not started"), "\(ended.error)")
                    #expect(!FileManager.default.fileExists(atPath: marker))
                }
            }
        }
    }

    /// The guardian receives no stop request here, so it has to rely on the lease deadline alone.
    @Test func guardianStoppedTogetherWithZklockDoesNotStartTheCommand() async throws {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            try await withDirectory { directory in
                let marker = "\(directory)/marker"
                try await ZooKeeperClient.with(configuration) { client in
                    let other = try await client.lock("/x").acquire()
                    async let run = zklock.run(
                        ["run", "-v", "--session-timeout", "4s", "/x", "--", "touch", marker],
                        onError: [
                            "obtained": { pid in
                                let guardian = try Zklock.guardian(of: pid)
                                // Allow time for the start request to be sent, which the test cannot observe.
                                try await Task.sleep(for: .milliseconds(200))
                                kill(pid, SIGSTOP)
                                let next = try await client.lock("/x").acquire(timeout: .seconds(30))
                                kill(guardian, SIGCONT)
                                // If the guardian were going to start the command, it would do so immediately.
                                try await Task.sleep(for: .milliseconds(300))
                                #expect(!FileManager.default.fileExists(atPath: marker))
                                await next.release()
                                kill(pid, SIGCONT)
                            }
                        ])
                    let queue = try await Zklock.queue(client) { $0.entries.count == 2 }
                    kill(try Zklock.guardian(of: try #require(queue.waiting.first?.owner?.pid)), SIGSTOP)
                    await other.release()
                    let ended = try await run
                    #expect(ended.status == 123, "\(ended.error)")
                    #expect(!ended.error.contains("started as process"), "\(ended.error)")
                    #expect(!FileManager.default.fileExists(atPath: marker))
                }
            }
        }
    }

    /// The deadline in the start request has passed, but later messages extend it.
    @Test(.toleratesSchedulingDelay(upTo: .milliseconds(200))) func guardianResumedWithARenewedLeaseStartsTheCommand()
        async throws
    {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            try await ZooKeeperClient.with(configuration) { client in
                let other = try await client.lock("/x").acquire()
                async let run = zklock.run(
                    [
                        "run", "-v", "--session-timeout", "4s", "--kill-after", "100ms", "/x", "--", "sh", "-c",
                        "echo ran; exit 6",
                    ],
                    onError: [
                        "obtained": { pid in
                            // Wait longer than the session timeout, so that the original deadline passes.
                            try await Task.sleep(for: .milliseconds(4500))
                            kill(try Zklock.guardian(of: pid), SIGCONT)
                        }
                    ])
                let queue = try await Zklock.queue(client) { $0.entries.count == 2 }
                kill(try Zklock.guardian(of: try #require(queue.waiting.first?.owner?.pid)), SIGSTOP)
                await other.release()
                let ended = try await run
                #expect(ended.status == 6, .timing("\(ended.error)"))
                #expect(ended.output == "ran\n", .timing)
            }
        }
    }

    @Test func signalBeforeTheStartIsDeliveredOnceTheCommandRuns() async throws {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            try await ZooKeeperClient.with(configuration) { client in
                let other = try await client.lock("/x").acquire()
                async let run = zklock.run(
                    ["run", "-v", "/x", "--", "sleep", "60"],
                    onError: [
                        "obtained": { pid in
                            kill(pid, SIGTERM)
                            // Allow time for the signal to be forwarded, which the test cannot observe.
                            try await Task.sleep(for: .milliseconds(200))
                            kill(try Zklock.guardian(of: pid), SIGCONT)
                        }
                    ])
                let queue = try await Zklock.queue(client) { $0.entries.count == 2 }
                kill(try Zklock.guardian(of: try #require(queue.waiting.first?.owner?.pid)), SIGSTOP)
                await other.release()
                let ended = try await run
                #expect(ended.status == 143, "\(ended.error)")
                #expect(ended.error.contains("started as process"), "\(ended.error)")
            }
        }
    }

    @Test(arguments: [false, true])
    func leaderDeposedBeforeTheStartRejoinsUnlessTerminated(isTerminated: Bool) async throws {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            try await ZooKeeperClient.with(configuration) { client in
                let other = try await client.lock("/x").acquire()
                async let candidate = zklock.run(
                    // The signal has to arrive before zklock resumes the guardian.
                    [
                        "elect", "-v", "--kill-after", isTerminated ? "2s" : "300ms", "/x", "--", "sh", "-c",
                        "echo ran; exit 3",
                    ],
                    onError: [
                        "obtained": { pid in
                            let leader = try #require(try await client.queue(of: NodePath("/x")).holder)
                            #expect(leader.owner?.pid == pid)
                            // The lease deadline is still far off, so it is zklock's fallback that resumes the
                            // guardian.
                            try await client.delete(leader.node)
                            if isTerminated { kill(pid, SIGTERM) }
                        }
                    ])
                let queue = try await Zklock.queue(client) { $0.entries.count == 2 }
                let pid = try #require(queue.waiting.first?.owner?.pid)
                kill(try Zklock.guardian(of: pid), SIGSTOP)
                await other.release()
                let ended = try await candidate
                #expect(ended.status == (isTerminated ? 123 : 3), "\(ended.error)")
                #expect(ended.output == (isTerminated ? "" : "ran\n"), "\(ended.error)")
                // The command must not start in the first term. Count zklock's messages, because the command might be
                // killed before it prints anything.
                let starts = ended.error.split(separator: "\n").count { $0.contains("started as process") }
                #expect(starts == (isTerminated ? 0 : 1), "\(ended.error)")
                #expect(ended.error.contains("elected again") == !isTerminated, "\(ended.error)")
                try await expectNoChildren(at: NodePath("/x"), client)
            }
        }
    }
}
