import Testing
import ZooKeeperTestKit

@testable import ZooKeeper

@Suite struct ConnectionPolicyTests {
    @Test func serversAreTriedInTurnWithAPauseBeforeEachIsTriedAgain() {
        var network = VirtualNetwork.connected("a:1", "b:1", "c:1")
        network.servers = ["a:1": .refuses, "b:1": .refuses, "c:1": .refuses]
        network.policy.leave(because: .closed)
        network.run(until: 250)
        #expect(network.dials == ["b:1", "c:1", "a:1", "b:1"])
        #expect(network.dialTimes == [0, 40, 80, 240])
    }

    @Test(arguments: [1, 5, 20]) func eachDeadAddressCostsAtMostAQuarterOfASecond(count: Int) {
        var network = VirtualNetwork((0..<count).map { ("dead:\($0)", .dropsPackets) } + [("a:1", .works())])
        network.run()
        #expect(network.server == "a:1" && network.now <= count * 250)
        #expect(network.open.count == 1)
    }

    @Test func droppedFamilyDelaysOnlyTheFirstConnection() {
        var network = VirtualNetwork(
            (1...3).map { ("::\($0):1", .dropsPackets) } + (1...3).map { ("10.0.0.\($0):1", .works()) })
        network.run()
        network.policy.leave(because: .closed)
        network.run()
        #expect(network.dials == ["::1:1", "10.0.0.1:1", "10.0.0.2:1"] && network.now == 350)
    }

    @Test func distantServersRaceButGetOnlyOneHandshake() {
        var network = VirtualNetwork(["a:1", "b:1", "c:1"].map { ($0, .works(dial: 600, handshake: 600)) })
        network.run()
        #expect(network.dials.count == 3 && network.handshakes == ["a:1"] && network.now == 1200)
    }

    @Test func everySilentServerIsSkippedEarly() {
        var network = VirtualNetwork([("a:1", .silent), ("b:1", .silent), ("c:1", .works())])
        network.run()
        #expect(network.server == "c:1" && network.dialTimes == [0, 1040, 2580])
    }

    @Test(arguments: [(1200, 2240), (3000, 7120)], [false, true])
    func slowEnsembleGetsMoreTimeInLaterAttempts(times: (handshake: Int, total: Int), hasLease: Bool) {
        var network = VirtualNetwork(
            ["a:1", "b:1", "c:1"].map { ($0, .works(handshake: times.handshake)) }, hasLease: hasLease)
        network.run()
        #expect(network.server != nil && network.now == times.total)
    }

    @Test func failoverThroughALoadBalancerHasTimeForThreeAttempts() {
        var network = VirtualNetwork.connected("a:1")
        network.servers["a:1"] = .silent
        network.policy.failOver(to: ServerTarget("a:1"), at: network.instant)
        network.run(until: 1500)
        #expect(network.handshakes.count == 3)
    }

    @Test func silentServerIsAvoidedWhileTheOthersElectALeader() {
        var network = VirtualNetwork([("a:1", .silent), ("b:1", .fails(.closed))], hasLease: true)
        network.run(until: 2500)
        network.servers["b:1"] = .works()
        network.run()
        #expect(network.handshakes.count { $0 == "a:1" } == 1 && network.now <= 2740)
    }

    @Test(arguments: Array(stride(from: 1000, through: 4000, by: 500)))
    func newSessionDoesNotWaitForASilentLeaderAfterTheElection(end: Int) {
        var network = VirtualNetwork([("a:1", .silent), ("b:1", .fails(.closed)), ("c:1", .fails(.closed))])
        network.run(until: end)
        (network.servers["b:1"], network.servers["c:1"]) = (.works(), .works())
        network.run()
        #expect(network.server != nil && network.now <= end + 2400)
    }

    @Test func newSessionWaitsForASlowServerIfTheOthersAreDown() {
        var network = VirtualNetwork([("a:1", .works(handshake: 3500)), ("b:1", .refuses)])
        network.run()
        #expect(network.server == "a:1" && network.handshakes.count == 2)
    }

    @Test func connectionsThatEndImmediatelyAreLimitedToTenASecond() {
        var network = VirtualNetwork([("a:1", .works()), ("b:1", .works())])
        for _ in 0..<3 {
            network.run()
            network.policy.leave(because: .closed)
        }
        #expect(network.dialTimes == [0, 100, 200])
    }

    @Test func processPauseRestartsTheWaitForAHandshake() {
        var network = VirtualNetwork([("a:1", .silent), ("b:1", .works())])
        network.run(until: 0)
        network.pauseProcess(for: 3000)
        network.run()
        #expect(network.dialTimes == [0, 4040])
    }

    @Test func rejectionEndsOnlyANewSessionAndOnlyWhenEveryServerHasFailed() {
        var new = VirtualNetwork([("a:1", .fails(.tls("expired"))), ("b:1", .dropsPackets)])
        new.run()
        #expect(new.end == .tlsFailed && new.open.isEmpty)
        #expect(new.policy.rejection?.detail == "a:1: expired; b:1: no response")

        var established = VirtualNetwork.connected("a:1")
        established.servers["a:1"] = .fails(.tls("expired"))
        established.policy.leave(because: .closed)
        established.run(until: 1000)
        #expect(established.end == nil && established.dialTimes == [0, 240, 740])
    }

    @Test func failoverGoesToTheProbedServerAndTriesTheStalledOneLast() {
        var network = VirtualNetwork.connected("a:1", "b:1", "c:1")
        network.servers = ["b:1": .refuses, "c:1": .refuses]
        network.policy.failOver(to: ServerTarget("c:1"), at: network.instant)
        network.run()
        #expect(network.dials.prefix(3) == ["c:1", "b:1", "c:1"] && network.server == "a:1")
        #expect(network.policy.departure == Departure(server: ServerRoute(address: "a:1"), reason: .stalled))
    }

    @Test(arguments: [
        (["b:1", "a:1"], 0.0, false), (["b:1", "c:1"], 0.9, true), (["a:1"], 0.0, false), (["a:1", "c:1"], 0.0, false),
        (["a:1", "b:1", "c:1", "d:1"], 0.49, true), (["a:1", "b:1", "c:1", "d:1"], 0.5, false), ([], 0.0, false),
    ])
    func updateLeavesAServerOnlyIfItIsRemovedOrToBalanceTheLoad(wanted: [String], chance: Double, leaves: Bool) {
        var network = VirtualNetwork.connected("a:1", "b:1")
        network.policy.replaceTargets(wanted.map { ServerTarget($0) }, chance: chance)
        network.run()
        #expect(network.server == (leaves ? "c:1" : "a:1"))
    }

    @Test func lookupReplacesTheAddressesButKeepsTheConnection() {
        var network = VirtualNetwork.connected("a:1")
        #expect(network.userTimeout == .zero)
        network.policy.refreshTargets([ServerTarget("b:1")])
        network.run()
        #expect(network.server == "a:1" && network.order == ["b:1"] && network.userTimeout == .milliseconds(1500))
    }

    @Test func newAddressesAreTriedFirstAndRemovedOnesAreForgotten() {
        var network = VirtualNetwork([("a:1", .refuses), ("b:1", .works())])
        network.run(until: 0)
        #expect(network.policy.failures(at: network.instant).count == 1)
        network.policy.refreshTargets(["b:1", "c:1", "c:1"].map { ServerTarget($0) })
        #expect(network.order == ["c:1", "b:1"] && network.policy.failures(at: network.instant).isEmpty)
    }

    @Test func suspendedPolicyConnectsOnlyAfterTheLastResume() {
        var network = VirtualNetwork.connected("a:1")
        for _ in 0..<2 { network.policy.suspend() }
        for isLast in [false, true] {
            network.policy.resume()
            network.run()
            #expect(network.open.count == (isLast ? 1 : 0))
        }
    }

    @Test func oneWorkingServerIsFoundAmongAnyMixOfFaults() {
        var random = SeededGenerator(seed: 1)
        let faults: [VirtualNetwork.Server] = [.refuses, .dropsPackets, .silent, .fails(.closed)]
        for _ in 0..<500 {
            let working = VirtualNetwork.Server.works(dial: .random(in: 0..<500, using: &random), handshake: 100)
            let kinds = (0..<6).compactMap { _ in faults.randomElement(using: &random) } + [working]
            let servers = kinds.shuffled(using: &random).enumerated().map {
                ((Bool.random(using: &random) ? "::1:" : "a:") + "\($0)", $1)
            }
            var network = VirtualNetwork(servers, hasLease: .random(using: &random))
            network.run(until: 10_000)
            #expect(network.server != nil && network.open.count == 1, "\(servers)")
        }
    }
}
