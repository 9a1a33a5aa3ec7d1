import Stage
import ZooKeeperFaultKit
import ZooKeeperTestKit

/// Makes one fault after the other, by a seed: of the same seed come the same faults, of the same length.
struct Mayhem: Sendable {
    let ensemble: PartitionableEnsemble
    /// The connections of the workers to each of the servers.
    let proxies: [FaultProxy]
    let crew: Crew
    let kinds: Set<Fault>
    /// How long each fault lasts, in seconds; `nil` for another length each time.
    let length: Double?
    let seed: UInt64
    let start: ContinuousClock.Instant
    let end: ContinuousClock.Instant
    let report: Report
    let record: Record

    /// Returns when the time is over and all is well again.
    func run() async throws {
        try await withThrowingTaskGroup { group in
            for (number, kind) in Fault.Group.allCases.enumerated() {
                let faults = Fault.allCases.filter { $0.group == kind && kinds.contains($0) }
                // Where all servers are harmed again before the sessions of the dead have ended, nobody gets a lock.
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
            // From what nobody notices to what no session survives.
            let random = Duration.milliseconds(Int.random(in: 100...10_000, using: &generator))
            let length = self.length.map { .seconds($0) } ?? random
            let target = Int(generator.next() % 1000)
            guard .now + pause + (fault.group == .shutdowns ? .zero : length) < end else { return }
            try await Task.sleep(for: pause)
            report.tell(
                Begun(
                    seconds: (.now - start) / .seconds(1), fault: fault,
                    length: fault.lasts ? length / .seconds(1) : nil))
            record.countFault()
            try await make(fault, for: length, target)
        }
    }

    private struct Begun: Report.Event {
        var event = "fault"
        var seconds: Double
        var fault: Fault
        var length: Double?

        var description: String {
            let rest = length.map { ", \(($0 * 10).rounded() / 10) s" } ?? ""
            return "\((seconds * 10).rounded() / 10) s: \(fault.text) (\(fault.rawValue)\(rest))"
        }
    }

    private func make(_ fault: Fault, for length: Duration, _ target: Int) async throws {
        switch fault.group {
        case .servers: try await harm(try await servers(for: fault, target), by: fault, for: length)
        case .connections: try await disturb(proxies[target % proxies.count], by: fault, for: length)
        case .shutdowns where fault == .cancelWorker: crew.interruptAndRestart(target % crew.count)
        case .shutdowns: crew.terminateAndRestart(target % crew.count)
        case .workers:
            let worker = target % crew.count
            if fault == .killWorker {
                record.kill(worker + 1)
                crew.restart(worker)
            } else {
                crew.stop(worker)
                try await Task.sleep(for: length)
                crew.wake(worker)
            }
        }
    }

    /// The servers that a fault is about. For one that is about what the leader sends, the leader comes first.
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
            // Two of them, in any order, with or without the leader.
            let first = target % servers.members.count
            return [servers.members[first], servers.members[(first + 1) % servers.members.count]]
        }
    }

    private func harm(_ servers: [TestServer], by fault: Fault, for length: Duration) async throws {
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

    private func disturb(_ proxy: FaultProxy, by fault: Fault, for length: Duration) async throws {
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
