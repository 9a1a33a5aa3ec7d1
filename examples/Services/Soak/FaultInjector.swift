import ExampleSupport
import ZooKeeperFaultKit
import ZooKeeperTestKit

/// Injects a random sequence of faults. The same seed produces the same faults with the same durations.
struct FaultInjector: Sendable {
    let ensemble: PartitionableEnsemble
    /// The proxies between the workers and each server.
    let proxies: [FaultProxy]
    /// The names by which the workers reach the proxies, if addresses can change.
    let names: HostNames?
    let processes: ProcessPool
    let directory: String
    let kinds: Set<Fault>
    let schedule: Schedule
    let sessionTimeout: Duration
    /// Whether the followers replace a silent leader within the pause tolerance.
    let replacesSilentLeader: Bool
    /// The duration of each fault in seconds, or `nil` for random durations.
    let length: Double?
    let seed: UInt64
    let start: ContinuousClock.Instant
    let end: ContinuousClock.Instant
    let report: Report
    let record: Record

    /// Injects faults until the run ends, and returns after all servers and connections are restored.
    func run() async throws {
        for (number, phase) in schedule.phases(of: end - start).enumerated() {
            let seed = seed &+ UInt64(number) << 32
            if phase.overlaps {
                try await runOverlapping(until: start + phase.end, seed: seed)
            } else {
                try await runSingly(until: start + phase.end, seed: seed)
            }
        }
        await ensemble.heal()
        for proxy in proxies { await proxy.pass() }
        try await ensemble.ensemble.start()
    }

    private func runOverlapping(until end: ContinuousClock.Instant, seed: UInt64) async throws {
        try await withThrowingTaskGroup { group in
            for (number, kind) in Fault.Group.allCases.enumerated() {
                let faults = Fault.allCases.filter { $0.group == kind && kinds.contains($0) }
                // Leave longer gaps between server faults. If the next one came before dead workers' sessions had
                // expired, no worker would ever acquire a lock.
                let pauses = kind == .servers ? 5000...15_000 : 500...8000
                let generator = SeededGenerator(seed: seed &+ UInt64(number))
                group.addTask { try await run(faults, pauses: pauses, until: end, generator) }
            }
            try await group.waitForAll()
        }
    }

    /// Injects rounds of the main kinds of stall and one other fault. Each affects the eligible server with the
    /// most connections, because clients gather on the servers that have not failed.
    private func runSingly(until end: ContinuousClock.Instant, seed: UInt64) async throws {
        var generator = SeededGenerator(seed: seed)
        // Follower faults drive the clients to the leader, and only the other two can drive them away from it.
        let main = [Fault.silence, .freezeFollower, .changeAddresses, .cutOffFollower]
        let stalls = (main + Fault.allCases.filter { replacesSilentLeader && $0.silencesLeader }).filter(kinds.contains)
        let others = Fault.allCases.filter { kinds.contains($0) && $0.effect != nil && !stalls.contains($0) }
        while !stalls.isEmpty || !others.isEmpty {
            for fault in stalls + others.shuffled(using: &generator).prefix(1) {
                // The random part spans one interval between heartbeats.
                let pause = sessionTimeout * Double.random(in: 0.6...0.77, using: &generator)
                let share = fault.effect == .pausesEnsemble && !stalls.contains(fault) ? 1.0 / 6 : 3.0 / 4
                let length = self.length.map { .seconds($0) } ?? sessionTimeout * share
                let next = ContinuousClock.now + pause + max(length, sessionTimeout * 3 / 4)
                guard next < end else { return }
                try await Task.sleep(for: pause)
                try await inject(fault, for: length, nil)
                try await Task.sleep(until: next)
            }
        }
    }

    /// - Parameter pauses: The time between two faults, in milliseconds.
    private func run(
        _ faults: [Fault], pauses: ClosedRange<Int>, until end: ContinuousClock.Instant, _ generator: SeededGenerator
    ) async throws {
        var generator = generator
        var count = 0
        while var fault = faults.randomElement(using: &generator) {
            // The kinds of shutdown alternate, so that even a short run has both.
            if fault.group == .shutdowns { fault = faults[count % faults.count] }
            count += 1
            let pause = Duration.milliseconds(Int.random(in: pauses, using: &generator))
            // The shortest faults go unnoticed, and the longest expire every session.
            let random = Duration.milliseconds(Int.random(in: 100...10_000, using: &generator))
            let length = self.length.map { .seconds($0) } ?? random
            let target = Int(generator.next() % 1000)
            guard .now + pause + (fault.group == .shutdowns ? .zero : length) < end else { return }
            try await Task.sleep(for: pause)
            try await inject(fault, for: length, target)
        }
    }

    private struct FaultEvent: Report.Event {
        var event = "fault"
        var seconds: Double
        var fault: Fault
        var length: Double?

        var description: String {
            let rest = length.map { ", \(($0 * 10).rounded() / 10) s" } ?? ""
            return "\((seconds * 10).rounded() / 10) s: \(fault.text) (\(fault.rawValue)\(rest))"
        }
    }

    /// - Parameter target: A random number that selects the worker or server, or `nil` for the busiest server.
    private func inject(_ fault: Fault, for length: Duration, _ target: Int?) async throws {
        report.emit(
            FaultEvent(
                seconds: (.now - start) / .seconds(1), fault: fault,
                length: fault.hasDuration ? length / .seconds(1) : nil))
        record.countFault()
        let worker = (target ?? 0) % processes.count
        switch fault.group {
        case .servers, .connections:
            let servers = try await servers(for: fault, target)
            let onset = ContinuousClock.now - start
            if fault.group == .servers {
                try await disruptServers(servers.map { ensemble.ensemble.members[$0] }, by: fault, for: length)
            } else {
                try await disruptConnections(to: servers[0], by: fault, for: length)
            }
            let unusable = servers.dropFirst(fault == .deafFollower || fault == .latePeers ? 1 : 0)
            record.add(.init(fault: fault, servers: Set(unusable), time: onset..<(.now - start)))
        case .shutdowns where fault == .cancelWorker: processes.interruptAndRestart(worker)
        case .shutdowns: processes.terminateAndRestart(worker)
        case .workers where fault == .killWorker:
            record.kill(worker + 1)
            processes.restart(worker)
        case .workers where fault == .hangWorker:
            try Hang(of: worker + 1, in: directory).request(for: length)
            try await Task.sleep(for: length)
        case .workers:
            processes.suspend(worker)
            try await Task.sleep(for: length)
            processes.resume(worker)
        }
    }

    /// Returns the servers that a fault affects. For a fault in the leader's outgoing traffic, the leader comes first.
    private func servers(for fault: Fault, _ target: Int?) async throws -> [Int] {
        let servers = ensemble.ensemble
        func indices(_ members: [TestServer]) -> [Int] {
            servers.members.indices.filter { index in members.contains { $0 === servers.members[index] } }
        }
        func choose(_ members: [TestServer]) -> Int {
            let candidates = indices(members)
            if let target { return candidates[target % candidates.count] }
            return candidates.map { (proxies[$0].counters.openConnections, $0) }.sorted(by: >)[0].1
        }
        switch fault {
        case _ where fault.group == .connections: return [choose(servers.members)]
        case .killLeader, .freezeLeader, .cutOffLeader: return indices([try await servers.leader()])
        case .killFollower, .freezeFollower, .cutOffFollower, .rejoinEmpty:
            return [choose(try await servers.followers())]
        case .deafFollower, .latePeers:
            let follower = choose(try await servers.followers())
            return indices([try await servers.leader()]) + [follower]
        default:
            // Pick any two servers, which may include the leader.
            let first = choose(servers.members)
            return [first, (first + 1) % servers.members.count]
        }
    }

    private func disruptServers(_ servers: [TestServer], by fault: Fault, for length: Duration) async throws {
        switch fault {
        case .killLeader, .killFollower, .killTwo:
            for server in servers { try await server.kill() }
            try await Task.sleep(for: length)
            try await ensemble.ensemble.start()
        case .rejoinEmpty:
            try await servers[0].kill()
            try TransactionLog.setAsideData(of: servers[0])
            try await ensemble.ensemble.start()
        case .freezeLeader, .freezeFollower, .freezeTwo:
            for server in servers { try server.pause() }
            try await Task.sleep(for: length)
            for server in servers { try server.resume() }
        case .cutOffLeader, .cutOffFollower:
            for server in servers { await ensemble.isolate(server) }
            try await Task.sleep(for: length)
            await ensemble.heal()
        case .deafFollower:
            await ensemble.freeze(from: servers[0], to: servers[1])
            try await Task.sleep(for: length)
            await ensemble.heal()
        case .latePeers:
            await ensemble.delay(.milliseconds(300), jitter: .milliseconds(200), from: servers[0], to: servers[1])
            try await Task.sleep(for: length)
            await ensemble.heal()
        default:
            for server in ensemble.ensemble.members { try await server.restart() }
        }
    }

    private func disruptConnections(to server: Int, by fault: Fault, for length: Duration) async throws {
        let proxy = proxies[server]
        switch fault {
        case .changeAddresses: try await names?.move(server)
        case .silence: await proxy.freeze()
        case .halfSilence: await proxy.freeze(.toClient)
        case .lateness: await proxy.delay(.milliseconds(200), jitter: .milliseconds(200))
        case .refusal: await proxy.refuse()
        default: break
        }
        if fault == .refusal || fault == .closeConnections { await proxy.cut() }
        guard fault.hasDuration else { return }
        try await Task.sleep(for: length)
        await proxy.pass()
    }
}
