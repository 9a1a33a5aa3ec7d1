import ExampleSupport
import ZooKeeperFaultKit
import ZooKeeperTestKit

/// Injects a random sequence of faults. The same seed produces the same faults with the same durations.
struct FaultInjector: Sendable {
    let ensemble: PartitionableEnsemble
    /// The proxies between the workers and each server.
    let proxies: [FaultProxy]
    let processes: ProcessPool
    let kinds: Set<Fault>
    /// The duration of each fault in seconds, or `nil` for random durations.
    let length: Double?
    let seed: UInt64
    let start: ContinuousClock.Instant
    let end: ContinuousClock.Instant
    let report: Report
    let record: Record

    /// Injects faults until the run ends, and returns after all servers and connections are restored.
    func run() async throws {
        try await withThrowingTaskGroup { group in
            for (number, kind) in Fault.Group.allCases.enumerated() {
                let faults = Fault.allCases.filter { $0.group == kind && kinds.contains($0) }
                // Leave longer gaps between server faults. If the next one came before dead workers' sessions had
                // expired, no worker would ever acquire a lock.
                let pauses = kind == .servers ? 5000...15_000 : 500...8000
                group.addTask { try await run(faults, pauses: pauses, SeededGenerator(seed: seed &+ UInt64(number))) }
            }
            try await group.waitForAll()
        }
        await ensemble.heal()
        for proxy in proxies { await proxy.pass() }
        try await ensemble.ensemble.start()
    }

    /// - Parameter pauses: The time between two faults, in milliseconds.
    private func run(_ faults: [Fault], pauses: ClosedRange<Int>, _ generator: SeededGenerator) async throws {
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
            report.emit(
                FaultEvent(
                    seconds: (.now - start) / .seconds(1), fault: fault,
                    length: fault.hasDuration ? length / .seconds(1) : nil))
            record.countFault()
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

    private func inject(_ fault: Fault, for length: Duration, _ target: Int) async throws {
        switch fault.group {
        case .servers: try await disruptServers(try await servers(for: fault, target), by: fault, for: length)
        case .connections: try await disruptConnections(proxies[target % proxies.count], by: fault, for: length)
        case .shutdowns where fault == .cancelWorker: processes.interruptAndRestart(target % processes.count)
        case .shutdowns: processes.terminateAndRestart(target % processes.count)
        case .workers:
            let worker = target % processes.count
            if fault == .killWorker {
                record.kill(worker + 1)
                processes.restart(worker)
            } else {
                processes.suspend(worker)
                try await Task.sleep(for: length)
                processes.resume(worker)
            }
        }
    }

    /// Returns the servers that a fault affects. For a fault in the leader's outgoing traffic, the leader comes first.
    private func servers(for fault: Fault, _ target: Int) async throws -> [TestServer] {
        let servers = ensemble.ensemble
        switch fault {
        case .killLeader, .freezeLeader, .cutOffLeader: return [try await servers.leader()]
        case .killFollower, .freezeFollower, .cutOffFollower:
            let followers = try await servers.followers()
            return [followers[target % followers.count]]
        case .deafFollower, .latePeers:
            let followers = try await servers.followers()
            return [try await servers.leader(), followers[target % followers.count]]
        default:
            // Pick any two servers, which may include the leader.
            let first = target % servers.members.count
            return [servers.members[first], servers.members[(first + 1) % servers.members.count]]
        }
    }

    private func disruptServers(_ servers: [TestServer], by fault: Fault, for length: Duration) async throws {
        switch fault {
        case .killLeader, .killFollower, .killTwo:
            for server in servers { try await server.kill() }
            try await Task.sleep(for: length)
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

    private func disruptConnections(_ proxy: FaultProxy, by fault: Fault, for length: Duration) async throws {
        switch fault {
        case .silence: await proxy.freeze()
        case .halfSilence: await proxy.freeze(.toClient)
        case .lateness: await proxy.delay(.milliseconds(200), jitter: .milliseconds(200))
        case .refusal: await proxy.refuse()
        default: break
        }
        if fault == .refusal || fault == .closeConnections { await proxy.cut() }
        guard fault != .closeConnections else { return }
        try await Task.sleep(for: length)
        await proxy.pass()
    }
}
