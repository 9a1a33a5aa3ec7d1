import Foundation
import Stage
import ZooKeeper
import ZooKeeperFaultKit
import ZooKeeperTestKit

/// One run: workers, faults, and the judgement.
struct Run: Sendable {
    let soak: Soak
    let directory: String
    let place: Place
    let ensemble: PartitionableEnsemble
    let proxies: [FaultProxy]

    /// How long the workers have for their last locks when all is well again.
    private static let patience = Duration.seconds(60)

    func verdict() async throws -> Verdict {
        let ledger = try Ledger(place, soak.leaveOut)
        try ledger.prepare()
        let start = ContinuousClock.now
        let end = start + .seconds(soak.minutes * 60)
        let assignments = (1...soak.workers).map {
            WorkerAssignment(
                place: place, number: $0, seed: soak.seed, start: start, end: end, omission: soak.leaveOut,
                directory: directory)
        }
        let record = Record()
        try await Crew.with(WorkerCommand.name, assignments) {
            (crew, finished: AsyncStream<Crew.Report<Int>>) in
            let reading = Task {
                while !Task.isCancelled {
                    record.readClocks()
                    try await Task.sleep(for: .seconds(1))
                }
            }
            defer { reading.cancel() }
            let mayhem = Mayhem(
                ensemble: ensemble, proxies: proxies, crew: crew, kinds: Set(soak.faults), length: soak.length,
                seed: soak.seed, start: start, end: end, report: Report(isJSON: soak.json), record: record)
            try await mayhem.run()
            try await untilAll(crew.count, are: finished, in: record, until: max(.now, end) + Self.patience)
        }
        return try await judge(record, ledger, start)
    }

    /// Waits until all workers have ended, but not beyond the deadline.
    private func untilAll(
        _ count: Int, are finished: AsyncStream<Crew.Report<Int>>, in record: Record,
        until deadline: ContinuousClock.Instant
    ) async throws {
        try await withThrowingTaskGroup { group in
            group.addTask { for await worker in finished where record.finish(worker.message) == count { return } }
            group.addTask { try await Task.sleep(until: deadline, clock: .continuous) }
            try await group.next()
            group.cancelAll()
        }
    }

    private func judge(
        _ record: Record, _ ledger: Ledger, _ start: ContinuousClock.Instant
    ) async throws -> Verdict {
        var verdict = Verdict(seed: soak.seed, minutes: soak.minutes, servers: await version())
        verdict.faults = record.faults
        var judge = Judge(start: start)
        try judge.read(directory, kills: record.kills)
        verdict.gracefulShutdowns = judge.shutdowns[.graceful, default: 0]
        verdict.cancelledShutdowns = judge.shutdowns[.cancelled, default: 0]
        verdict.holdersInShutdown = judge.holdersInShutdown.count
        let left = try await nodesLeft(at: judge.paths.filter { !$0.hasPrefix(Paths.claims) } + [Paths.claimed])
        let lost = judge.add(try TransactionLog(of: ensemble.ensemble.members), record.clock, left)
        let writes = try ledger.writes()
        judge.add(writes)
        verdict.refusedWrites = writes.count { !$0.isAccepted }
        verdict.violations = try ledger.lostUpdates() + ledger.contradictions()
        for worker in 1...soak.workers where !record.finished.contains(worker) {
            verdict.violations.append(
                "worker \(worker) still waited for a lock, or held one, \(Self.patience) after all was well again")
        }
        for path in judge.paths {
            guard let history = judge.verdict(on: path) else { continue }
            verdict.add(history, judge.stops(in: history, on: path))
            // Whoever wants two of the accounts waits for the one while nobody has the other.
            if !Paths.accounts.contains(path) {
                verdict.longestGap = max(verdict.longestGap, history.longestGap.seconds)
            }
            for violation in history.violations where !judge.isExcused(violation, on: path) {
                let isOurs = lost[path].map { judge.isBefore($0, violation, on: path) } ?? true
                var text = "\(path): \(violation)"
                if let delay = judge.delayBesidePauses(violation, on: path) {
                    text += "; its process stood still for all but \(delay.seconds) s of that"
                }
                if let kind = judge.shutdown(during: violation) { text += ", during a \(kind.rawValue) shutdown" }
                if isOurs { verdict.violations.append(text) } else { verdict.violationsOfServers.append(text) }
            }
        }
        for (path, names) in left { verdict.violations += names.map { "\(path): \($0) was left behind" } }
        return verdict
    }

    /// The names that are in the queues although all workers have ended, by path.
    private func nodesLeft(at paths: [String]) async throws -> [String: [String]] {
        var configuration = place.configuration("soak")
        configuration.servers = ensemble.ensemble.connectString
        return try await ZooKeeperClient.with(configuration) { client in
            var left: [String: [String]] = [:]
            // Time for the sessions of those who were killed last.
            let deadline = ContinuousClock.now + place.sessionTimeout * 2
            for path in paths {
                repeat {
                    left[path] = try await client.childrenIfExists(NodePath(path)).flatMap { $0.isEmpty ? nil : $0 }
                    if left[path] != nil { try await Task.sleep(for: .milliseconds(200)) }
                } while left[path] != nil && .now < deadline
            }
            return left
        }
    }

    private func version() async -> String {
        let answer = try? await ensemble.ensemble.members.first?.fourLetterWord("srvr")
        let version = answer?.split(separator: "\n").first?.split(separator: " ").dropFirst(2).first
        return version.map { String($0.prefix { $0 != "-" }) } ?? "?"
    }
}

extension Verdict {
    fileprivate mutating func add(_ history: HistoryVerdict, _ stops: (count: Int, margins: [Duration])) {
        grants += history.grants
        stoppedHolders += stops.count
        expiredHolders += stops.margins.count
        if let margin = stops.margins.min()?.seconds { smallestMargin = min(smallestMargin ?? margin, margin) }
    }
}

extension Duration {
    /// In seconds, to a hundredth.
    fileprivate var seconds: Double { (self / .milliseconds(10)).rounded() / 100 }
}
