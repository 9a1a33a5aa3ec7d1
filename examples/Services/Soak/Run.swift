import Foundation
import ExampleSupport
import ZooKeeper
import ZooKeeperFaultKit
import ZooKeeperTestKit

/// One soak run, which starts the workers, injects faults and checks the result.
struct Run: Sendable {
    let soak: Soak
    let directory: String
    let environment: ExampleEnvironment
    let ensemble: PartitionableEnsemble
    let proxies: [FaultProxy]

    /// How long the workers have to finish with their last locks after all faults have ended.
    private static let drainTimeout = Duration.seconds(60)

    func verdict() async throws -> Verdict {
        let names: HostNames?
        do {
            names = try await hostNames()
        } catch let error as HostNames.Unavailable {
            var verdict = try await verdict(with: nil)
            verdict.unavailableFaults[Fault.changeAddresses.rawValue] = error.reason
            return verdict
        }
        return try await verdict(with: names)
    }

    private func hostNames() async throws -> HostNames? {
        guard soak.faults.contains(.changeAddresses) else { return nil }
        if soak.tls { throw HostNames.Unavailable(reason: "the servers' certificates are valid only for localhost") }
        return try await HostNames(for: proxies, in: directory)
    }

    private func verdict(with names: HostNames?) async throws -> Verdict {
        var workerEnvironment = environment
        if let names { workerEnvironment.servers = names.connectString }
        let kinds = Set(soak.faults).subtracting(names == nil ? [.changeAddresses] : [])
        let testsAvailability = soak.workloads.contains(.longHold) && kinds.contains { $0.effect != nil }
        let schedule = testsAvailability ? soak.schedule : .overlapping
        let ledger = try Ledger(environment, soak.leaveOut)
        try ledger.prepare()
        if soak.workloads.contains(.reusedKeys) { try await Snapshots.prolong(in: environment) }
        let start = ContinuousClock.now
        let end = start + .seconds(soak.minutes * 60)
        let assignments = (1...soak.workers).map {
            WorkerAssignment(
                environment: workerEnvironment, number: $0, seed: soak.seed, start: start, end: end,
                disabledRule: soak.leaveOut, directory: directory,
                usesNIOTransport: soak.mixedTransports && $0.isMultiple(of: 2), usesSessionFile: soak.sessionFiles,
                workloads: Workload.allCases.filter(soak.workloads.contains), locksKeySet: $0 == soak.workers,
                overloadCalls: $0 == 1 ? soak.overload : 0, schedule: schedule)
        }
        let record = Record()
        try await ProcessPool.with(WorkerCommand.name, assignments, launcher: names?.launcher ?? []) {
            (processes, finished: AsyncStream<ProcessPool.Output<Int>>) in
            let reading = Task {
                while !Task.isCancelled {
                    record.readClocks()
                    try await Task.sleep(for: .seconds(1))
                }
            }
            defer { reading.cancel() }
            let injector = FaultInjector(
                ensemble: ensemble, proxies: proxies, names: names, processes: processes, directory: directory,
                kinds: kinds, schedule: schedule,
                sessionTimeout: environment.sessionTimeout, replacesSilentLeader: soak.productionTiming,
                length: soak.length,
                seed: soak.seed, start: start, end: end, report: Report(isJSON: soak.json), record: record)
            try await withThrowingDiscardingTaskGroup { group in
                group.addTask { try await injector.run() }
                for (server, proxy) in proxies.enumerated() where soak.workloads.contains(.longHold) {
                    let witness = Witness(
                        proxy: proxy, configuration: try environment.configuration("soak"), start: start)
                    group.addTask { record.add(try await witness.delays(until: end), of: server) }
                }
            }
            try await waitForWorkers(
                processes.count, finished: finished, in: record, until: max(.now, end) + Self.drainTimeout)
        }
        return try await check(record, ledger, start)
    }

    /// Waits until all workers have finished or the deadline has passed.
    private func waitForWorkers(
        _ count: Int, finished: AsyncStream<ProcessPool.Output<Int>>, in record: Record,
        until deadline: ContinuousClock.Instant
    ) async throws {
        try await withThrowingTaskGroup { group in
            group.addTask { for await worker in finished where record.finish(worker.message) == count { return } }
            group.addTask { try await Task.sleep(until: deadline, clock: .continuous) }
            try await group.next()
            group.cancelAll()
        }
    }

    private func check(
        _ record: Record, _ ledger: Ledger, _ start: ContinuousClock.Instant
    ) async throws -> Verdict {
        var verdict = Verdict(seed: soak.seed, minutes: soak.minutes, servers: await version())
        verdict.usesTLS = soak.tls
        verdict.faults = record.faults
        var checker = RunChecker(start: start)
        try checker.read(directory, kills: record.kills, ports: proxies.map(\.port))
        verdict.gracefulShutdowns = checker.shutdowns[.graceful, default: 0]
        verdict.cancelledShutdowns = checker.shutdowns[.cancelled, default: 0]
        verdict.holdersInShutdown = checker.holdersInShutdown.count
        let left = try await nodesLeft(at: checker.paths.filter { !$0.hasPrefix(Paths.claims) } + [Paths.claimed])
        let log = try TransactionLog(of: ensemble.ensemble.members)
        let lost = checker.add(log, record.clock, left)
        (verdict.groupedTransactions, verdict.recreatedKeyPaths) = RunChecker.keyStatistics(in: log)
        let writes = try ledger.writes()
        checker.add(writes)
        verdict.refusedWrites = writes.count { !$0.isAccepted }
        verdict.violations = try ledger.lostUpdates() + ledger.conflictingResults() + checker.observations.violations
        verdict.workloads = checker.observations.statistics
        if soak.workloads.contains(.longHold) {
            let evidence = AvailabilityEvidence(
                injections: record.injections, serverDelays: record.serverDelays, holders: checker.holders)
            let result = AvailabilityChecker(evidence: evidence, sessionTimeout: environment.sessionTimeout).check()
            verdict.availability = result.statistics
            verdict.violations += result.violations
            for (server, delays) in record.serverDelays {
                let lines = delays.map { "\($0.lowerBound.seconds) \($0.upperBound.seconds)\n" }
                try Data(lines.joined().utf8).write(to: URL(filePath: "\(directory)/server-\(server + 1).delays"))
            }
        }
        for worker in 1...soak.workers where !record.finished.contains(worker) {
            verdict.violations.append(
                "worker \(worker) was still holding or waiting for a lock \(Self.drainTimeout) after the last fault ended"
            )
        }
        for path in checker.paths {
            guard let history = checker.verdict(on: path) else { continue }
            verdict.add(history, checker.stops(in: history, on: path))
            if !Paths.hasMultiLock(path) {
                verdict.longestGap = max(verdict.longestGap, history.longestGap.seconds)
            }
            for violation in history.violations where !checker.isExcused(violation, on: path) {
                let isLibraryFault = lost[path].map { checker.isBefore($0, violation, on: path) } ?? true
                var text = "\(path): \(violation)"
                if let delay = checker.delayExcludingPauses(violation, on: path) {
                    text += "; its process was paused for all but \(delay.seconds) s of that"
                }
                if let kind = checker.shutdown(during: violation) { text += ", during a \(kind.rawValue) shutdown" }
                if isLibraryFault { verdict.violations.append(text) } else { verdict.violationsOfServers.append(text) }
            }
        }
        for (path, names) in left { verdict.violations += names.map { "\(path): \($0) was left behind" } }
        return verdict
    }

    /// Returns the znodes that remain in the queues after all workers have exited, keyed by lock path.
    private func nodesLeft(at paths: [String]) async throws -> [String: [String]] {
        var configuration = try environment.configuration("soak")
        configuration.servers = ensemble.ensemble.connectString
        return try await ZooKeeperClient.with(configuration) { client in
            var left: [String: [String]] = [:]
            // Allow time for the sessions of the most recently killed workers to expire.
            let deadline = ContinuousClock.now + environment.sessionTimeout * 2
            for path in paths {
                repeat {
                    left[path] = try await client.childrenIfExists(NodePath(path)).flatMap { names in
                        let contenders = names.filter { !Paths.jobNodes.contains("\(path)/\($0)") }
                        return contenders.isEmpty ? nil : contenders
                    }
                    if left[path] != nil { try await Task.sleep(for: .milliseconds(200)) }
                } while left[path] != nil && .now < deadline
            }
            return left
        }
    }

    private func version() async -> String {
        let response = try? await ensemble.ensemble.members.first?.fourLetterWord("srvr")
        let version = response?.split(separator: "\n").first?.split(separator: " ").dropFirst(2).first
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
    /// The duration in seconds, rounded to two decimal places.
    var seconds: Double { (self / .milliseconds(10)).rounded() / 100 }
}
