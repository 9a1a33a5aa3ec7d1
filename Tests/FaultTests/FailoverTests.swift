import Foundation
import Glibc
import TestSupport
import Testing
import ZooKeeperFaultKit
import ZooKeeperLocks
import ZooKeeperTestKit
import _ZooKeeperMutex

@testable import ZooKeeper

extension FaultTests {
    /// Holders with the default settings keep their locks while a working quorum is reachable. Each test uses all
    /// transports of the build together. Set `FAULT_RUNS=10` for a thorough run.
    @Suite(.startsIdleServers, .serialized, .toleratesSchedulingDelay(upTo: .milliseconds(200))) struct Failover {
        static let rounds = getenv("FAULT_RUNS").flatMap { Int(String(cString: $0)) } ?? 1

        /// The timing of ZooKeeper's sample configuration, with which the servers are slow to drop a silent member.
        private static var settings: TestEnsemble.Configuration {
            var settings = TestEnsemble.Configuration()
            (settings.tickTime, settings.syncLimit) = (.seconds(2), 5)
            return settings
        }

        /// The timing of `zk-config/ensemble`.
        private static func shippedSettings() throws -> TestEnsemble.Configuration {
            let file = URL(filePath: #filePath).deletingLastPathComponent()
                .appending(path: "../../zk-config/ensemble/server-1.cfg")
            let lines = try String(contentsOf: file, encoding: .utf8).split(separator: "\n")
            func value(_ name: String) -> Int? {
                lines.first { $0.hasPrefix("\(name)=") }.flatMap { Int($0.dropFirst(name.count + 1)) }
            }
            var settings = TestEnsemble.Configuration()
            settings.tickTime = .milliseconds(try #require(value("tickTime")))
            (settings.initLimit, settings.syncLimit) = try (#require(value("initLimit")), #require(value("syncLimit")))
            for name in ["minSessionTimeout", "maxSessionTimeout"] {
                settings.member.additionalSettings[name] = value(name).map(String.init)
            }
            settings.member.additionalSettings["forceSync"] = "yes"
            return settings
        }

        enum LeaderFault: CaseIterable { case paused, isolated, killed }

        @Test func holderSurvivesAFailedLeader() async throws {
            try await PartitionableEnsemble.with(configuration: Self.shippedSettings()) { links in
                let names = NameRecords(links.ensemble.members.map(\.connectString))
                // The other two faults leave the clients more time.
                let faults = Self.rounds > 1 ? LeaderFault.allCases : [.paused]
                for fault in faults.flatMap({ repeatElement($0, count: Self.rounds) }) {
                    let leader = try await links.ensemble.leader()
                    try await FailoverHolders.with(names, count: 10, test: "\(fault) leader") { holders in
                        switch fault {
                        case .paused: try leader.pause()
                        case .isolated: await links.isolate(leader)
                        case .killed: try await leader.kill()
                        }
                        for _ in 0..<2 { try await holders.waitForRenewal() }
                    }
                    await links.heal()
                    if Self.rounds > 1 { try await leader.restart() }
                }
            }
        }

        @Test(.enabled(if: Self.rounds > 1, "on a fast disk, a race in ZooKeeper 3.8.0 may fail it; set FAULT_RUNS"))
        func holdersSurviveAPauseOfAllServersAndTheElectionAfterIt() async throws {
            let (count, pause) = (100, 2.95)
            try await TestEnsemble.with(configuration: Self.shippedSettings()) { ensemble in
                let names = NameRecords(ensemble.members.map(\.connectString))
                try await FailoverHolders.with(names, count: count) { holders in
                    for member in ensemble.members { try member.pause() }
                    try await Task.sleep(for: .seconds(pause))
                    for member in ensemble.members { try member.resume() }
                    for _ in 0..<2 { try await holders.waitForRenewal() }
                }
            }
        }

        @Test func clientsOfOneProcessShareTheirProbes() async throws {
            try await TestServer.with(Self.settings.member) { server in
                try await FaultProxy.with(to: server) { proxy in
                    try await FailoverHolders.with(NameRecords([proxy.connectString]), count: 20) { holders in
                        let earlier = proxy.counters.connections
                        await proxy.freeze()
                        try await Task.sleep(for: .seconds(2.25))
                        await proxy.pass()
                        try await holders.waitForRenewal()
                        #expect((1...8).contains(proxy.counters.connections - earlier), .timing)
                    }
                }
            }
        }

        @Test(arguments: ZooKeeperClient.TransportKind.built)
        func largeWriteSurvivesAServerPause(transport: ZooKeeperClient.TransportKind) async throws {
            try await TestServer.with(Self.settings.member) { server in
                // A client with only one address never leaves its server early.
                var configuration = ZooKeeperClient.Configuration.quiet("127.0.0.2:1,\(server.connectString)")
                configuration.transport = transport
                try await ZooKeeperClient.with(configuration) { client in
                    try await client.create("/large")
                    try server.pause()
                    async let write = client.set("/large", data: [UInt8](repeating: 1, count: 900_000))
                    try await Task.sleep(for: .seconds(3))
                    try server.resume()
                    #expect(try await write.dataLength == 900_000)
                    #expect(client.keeper.currentSession?.epoch == 1, .timing)
                }
            }
        }

        @Test func holderLeavesAStalledProxy() async throws {
            try await TestEnsemble.with(configuration: Self.settings) { ensemble in
                try await FaultProxy.with(to: ensemble.members[0]) { proxy in
                    for _ in 0..<Self.rounds {
                        let others = ensemble.members.dropFirst().map(\.connectString)
                        try await expectFailover(from: proxy.connectString, to: others) { await proxy.freeze() }
                        await proxy.pass()
                    }
                }
            }
        }

        @Test func holderReplacesAStalledConnectionToItsOnlyAddress() async throws {
            try await TestServer.with(Self.settings.member) { server in
                try await FaultProxy.with(to: server) { proxy in
                    try await expectFailover(from: proxy.connectString, to: []) { await proxy.freeze(on: .open) }
                }
            }
        }

        @Test(arguments: ZooKeeperClient.TransportKind.built, [false, true])
        func clientThatHasJustReleasedLeavesAStalledServer(transport: ZooKeeperClient.TransportKind, isClaim: Bool)
            async throws
        {
            try await TestServer.with(Self.settings.member) { server in
                try await FaultProxy.with(to: server) { proxy in
                    var configuration = ZooKeeperClient.Configuration.quiet(proxy.connectString)
                    configuration.transport = transport
                    try await ZooKeeperClient.with(configuration) { client in
                        let lease = isClaim ? nil : try await client.lock("/lock").acquire()
                        var batch = isClaim ? try await client.batchClaim("/rows").claim(["x"], upTo: 1) : nil
                        let states = client.states
                        await proxy.freeze(on: .open)
                        await lease?.release()
                        // A batch that is dropped releases its items in the background.
                        _ = batch.take()
                        _ = await first(of: states) { $0 == .suspended }
                        let session = try #require(client.keeper.currentSession)
                        #expect(session.transport.network?.departure?.reason == .stalled, .timing)
                    }
                }
            }
        }

        @Test func holderLeavesAPausedFollower() async throws {
            try await TestEnsemble.with(configuration: Self.settings) { ensemble in
                for _ in 0..<Self.rounds {
                    let (follower, others) = try await pickFollower(of: ensemble)
                    try await expectFailover(from: follower.connectString, to: others) { try follower.pause() }
                    try follower.resume()
                }
            }
        }

        @Test func holderLeavesAnIsolatedFollower() async throws {
            try await PartitionableEnsemble.with(configuration: Self.settings) { links in
                for _ in 0..<Self.rounds {
                    let (follower, others) = try await pickFollower(of: links.ensemble)
                    try await expectFailover(from: follower.connectString, to: others) { await links.isolate(follower) }
                    await links.heal()
                }
            }
        }

        /// A server's first address is a proxy, which goes silent when the server stops. The name is missing until the
        /// server is back.
        @Test func holderSurvivesARollingRestartWithNewAddresses() async throws {
            try await TestEnsemble.with(configuration: Self.settings) { ensemble in
                for _ in 0..<Self.rounds {
                    try await withProxies(to: ensemble.members[...]) { proxies in
                        let names = NameRecords(proxies.map(\.connectString))
                        try await FailoverHolders.with(names) { holders in
                            for (index, member) in ensemble.members.enumerated().shuffled() {
                                await proxies[index].freeze()
                                names.set(index, to: nil)
                                try await member.restart()
                                names.set(index, to: member.connectString)
                                try await holders.waitForRenewal()
                            }
                        }
                    }
                }
            }
        }

        @Test func pauseOfAllServersMovesNoSession() async throws {
            let (count, pause) = Self.rounds > 1 ? (100, 2.75) : (10, 2.25)
            try await TestEnsemble.with(configuration: Self.settings) { ensemble in
                let names = NameRecords(ensemble.members.map(\.connectString))
                try await FailoverHolders.with(names, count: count) { holders in
                    for member in ensemble.members { try member.pause() }
                    try await Task.sleep(for: .seconds(pause))
                    for member in ensemble.members { try member.resume() }
                    for _ in 0..<2 { try await holders.waitForRenewal() }
                    let probes = holders.clients.map { $0.keeper.failover.closedTemporaryCount }
                    print("\(count) clients opened \(probes.reduce(0, +)) probes during a pause of \(pause) s")
                    #expect(probes.max() == 1, .timing)
                    #expect(holders.clients.allSatisfy { $0.keeper.currentSession?.epoch == 1 }, .timing)
                }
            }
        }

        @Test(arguments: ZooKeeperClient.TransportKind.built)
        func leaseCountsFromTheHandshakeAfterAQuickReconnect(transport: ZooKeeperClient.TransportKind) async throws {
            try await TestServer.with(Self.settings.member) { server in
                try await FaultProxy.with(to: server) { proxy in
                    var configuration = ZooKeeperClient.Configuration.quiet(proxy.connectString)
                    (configuration.transport, configuration.clockDrift) = (transport, 0)
                    try await ZooKeeperClient.with(configuration) { client in
                        let (states, cut) = (client.states, ContinuousClock.now)
                        await proxy.cut()
                        _ = await first(of: states) { $0 == .suspended }
                        let validUntil = try await client.lock("/lock").withLock { $0.validUntil }
                        #expect(validUntil > cut + client.sessionTimeout, .timing)
                    }
                }
            }
        }

        private func expectFailover(
            from faulty: String, to others: [String], test: String = #function, after fault: () async throws -> Void
        ) async throws {
            // The other names appear later, so that the holders start on the faulty server and must resolve them again.
            let names = NameRecords([faulty] + others.map { _ in nil })
            try await FailoverHolders.with(names, test: test) { holders in
                for (index, address) in others.enumerated() { names.set(index + 1, to: address) }
                try await fault()
                for _ in 0..<2 { try await holders.waitForRenewal() }
                await flushLog()
                let moves = holders.log.all.filter { $0.hasPrefix("warning moved the session") && $0.contains(faulty) }
                #expect(moves.count == holders.clients.count, .timing("\(holders.log.all)"))
            }
        }

        private func pickFollower(of ensemble: TestEnsemble) async throws -> (TestServer, others: [String]) {
            let follower = try #require(try await ensemble.followers().randomElement())
            return (follower, ensemble.members.filter { $0 !== follower }.map(\.connectString))
        }

        private func withProxies(
            to members: ArraySlice<TestServer>, after opened: [FaultProxy] = [],
            _ body: @Sendable ([FaultProxy]) async throws -> Void
        ) async throws {
            guard let member = members.first else { return try await body(opened) }
            try await FaultProxy.with(to: member) {
                try await withProxies(to: members.dropFirst(), after: opened + [$0], body)
            }
        }
    }
}
