import TestSupport
import Testing
import ZooKeeper

@testable import ZooKeeperTestKit

/// These tests run serially, because each one needs three JVMs.
@Suite(.startsServers, .serialized) struct TestEnsembleTests {}

extension TestServer {
    /// Polls until the member responds, which on a busy machine can take longer than the timeout of ``mode()``.
    fileprivate func knownMode() async -> String {
        while true {
            if let mode = await mode() { return mode }
        }
    }
}

extension TestEnsembleTests {
    @Suite struct Members {
        @Test func `Three members serve and agree on one leader`() async throws {
            let start = ContinuousClock.now
            try await TestEnsemble.with { ensemble in
                print("An ensemble of three was ready after \(ContinuousClock.now - start)")
                #expect(ensemble.members.map(\.memberNumber) == [1, 2, 3])
                #expect(ensemble.connectString == ensemble.members.map(\.connectString).joined(separator: ","))
                var modes: [String] = []
                for member in ensemble.members { modes.append(await member.knownMode()) }
                #expect(modes.count { $0 == "leader" } == 1)
                #expect(modes.count { $0 == "follower" } == 2)

                let leader = try await ensemble.leader()
                #expect(await leader.knownMode() == "leader")
                // `followers()` returns only the members that responded in time, so retry.
                var followers: [TestServer] = []
                while followers.count < 2 { followers = try await ensemble.followers() }
                #expect(followers.count == 2)
                #expect(!followers.contains { $0 === leader })
                // All members belong to the same ensemble, so a write through one is visible through the others.
                let path = try NodePath("/written")
                let first = ensemble.members[0].connectString
                _ = try await ZooKeeperClient.with(.toleratingRestarts(first)) { client in try await client.create(path)
                }
                for member in ensemble.members {
                    try await ZooKeeperClient.with(.toleratingRestarts(member.connectString)) { client in
                        try await client.sync()
                        let stat = try await client.exists(path)
                        #expect(stat != nil)
                    }
                }
            }
        }

        @Test func `A killed leader is replaced and rejoins as a follower`() async throws {
            try await TestEnsemble.with { ensemble in
                let first = try await ensemble.leader()
                let second = try await timing("Time to replace the killed leader") {
                    try await first.kill()
                    return try await ensemble.leader()
                }
                #expect(second !== first)
                try await timing("Time to restart the killed member") { try await first.restart() }
                #expect(await first.knownMode() == "follower")
                #expect(try await ensemble.leader() === second)
                try await waitUntil(every: .milliseconds(20)) {
                    try await ensemble.followers().contains(where: { $0 === first })
                }
            }
        }

        @Test func `The ensemble tolerates a paused follower, which recovers when resumed`() async throws {
            try await TestEnsemble.with { ensemble in
                let leader = try await ensemble.leader()
                let follower = try #require(try await ensemble.followers().first)
                try follower.pause()
                #expect(await follower.mode() == nil)
                #expect(try await ensemble.leader() === leader)
                #expect(try await ensemble.followers().count == 1)
                // The other two members still form a quorum.
                _ = try await ZooKeeperClient.with(.toleratingRestarts(leader.connectString)) { client in
                    try await client.create(NodePath("/written"))
                }
                try follower.resume()
                try await timing("Time for the resumed follower to respond") {
                    try await waitUntil(every: .milliseconds(20)) { await follower.mode() == "follower" }
                }
            }
        }

        @Test func `A leader that is paused for too long is replaced and resumes as a follower`() async throws {
            try await TestEnsemble.with { ensemble in
                let first = try await ensemble.leader()
                let second = try await timing("Time to replace the paused leader (syncLimit 5 s)") {
                    try first.pause()
                    return try await ensemble.leader()
                }
                #expect(second !== first)
                try first.resume()
                try await timing("Time for the resumed leader to become a follower") {
                    try await waitUntil(every: .milliseconds(20)) { await first.mode() == "follower" }
                }
                #expect(try await ensemble.leader() === second)
            }
        }

        @Test func `Restarting one member without a quorum times out, but starting all succeeds`() async throws {
            var configuration = TestEnsemble.Configuration()
            // The lone member waits this long, but it must also be enough for three members to start on a busy machine.
            configuration.member.startTimeout = .seconds(30)
            try await TestEnsemble.with(configuration: configuration) { ensemble in
                await ensemble.stop()
                let none = await #expect(throws: TestKitError.self) {
                    try await ensemble.leader(timeout: .milliseconds(100))
                }
                #expect(none?.code == .noLeader)
                let start = ContinuousClock.now
                let alone = await #expect(throws: TestKitError.self) { try await ensemble.members[0].restart() }
                #expect(alone?.code == .notReady)
                #expect(alone?.message.contains("quorum") == true)
                #expect((.seconds(30)..<(.seconds(35))).contains(ContinuousClock.now - start))
                #expect(!ensemble.members[0].isRunning)
                try await ensemble.start()
                for member in ensemble.members { _ = await member.knownMode() }
                // Running members are not restarted.
                let before = try ensemble.members.map { try TestServerLeftovers.processIdentifier(of: $0) }
                try await ensemble.start()
                #expect(try ensemble.members.map { try TestServerLeftovers.processIdentifier(of: $0) } == before)
            }
        }

        @Test(arguments: [-1, 0, 1, 10]) func `An invalid ensemble size is rejected`(size: Int) async {
            let error = await #expect(throws: TestKitError.self) { try await TestEnsemble.with(size) { _ in } }
            #expect(error?.code == .invalidConfiguration)
        }
    }
}
