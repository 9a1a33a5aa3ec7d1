import ArgumentParser
import Logging
import ExampleSupport
import Synchronization

/// Runs clients while instances are restarted and killed, and checks that no lock ever has two holders.
struct LoadCommand: AsyncParsableCommand, Sendable {
    static let configuration = CommandConfiguration(
        commandName: "load",
        abstract: "Run clients that acquire locks while instances are restarted and killed, and count double holders.",
        discussion: "Exit status: 0 if no lock had two holders; otherwise 1."
    )

    @Option(help: "Existing ZooKeeper servers, such as localhost:2181. (default: a temporary server)")
    var servers: String?

    @Option(help: "The number of clients.")
    var clients = 50

    @Option(help: "The number of instances. They are restarted in turn, alternately by SIGTERM and SIGKILL.")
    var instances = 3

    @Option(help: "How long the clients run, in seconds.")
    var seconds = 20.0

    @Flag(help: "Print one JSON object per line.")
    var json = false

    func validate() throws {
        guard (1...1000).contains(clients) else {
            throw ValidationError("--clients \(clients): must be between 1 and 1000")
        }
        guard (2...32).contains(instances) else {
            throw ValidationError("--instances \(instances): must be between 2 and 32")
        }
        guard (1...3600).contains(seconds) else {
            throw ValidationError("--seconds \(seconds): must be between 1 and 3600")
        }
    }

    func run() async throws {
        let report = Report(isJSON: json)
        let servers = servers
        let clients = clients
        let instances = instances
        let seconds = seconds
        let verdict = try await untilInterrupted {
            try await ExampleEnvironment.with(servers: servers) { environment in
                // Use fixed ports so that restarted instances keep their addresses.
                try await Settings.run(instances, from: 18_090, at: environment, logLevel: .error) {
                    processes, addresses in
                    let checker = HolderChecker()
                    let end = ContinuousClock.now + .seconds(seconds)
                    await withTaskGroup(of: Void.self) { group in
                        for number in 1...clients {
                            group.addTask {
                                await Client(number: number, addresses: addresses, checker: checker).work(until: end)
                            }
                        }
                        // Even a short run gets one restart of each kind.
                        let interval = min(environment.sessionTimeout * 2, .seconds(max(2, seconds / 3)))
                        group.addTask {
                            await restartInstances(processes, every: interval, until: end, checker, report)
                        }
                    }
                    return checker.verdict
                }
            }
        }
        report.emit(verdict)
        if !verdict.passed { throw ExitCode(1) }
    }

    /// Restarts one instance after the other until `end`, alternating graceful shutdowns with kills.
    private func restartInstances(
        _ processes: ProcessPool, every interval: Duration, until end: ContinuousClock.Instant,
        _ checker: HolderChecker,
        _ report: Report
    ) async {
        for round in 0... {
            guard ContinuousClock.now + interval < end, (try? await Task.sleep(for: interval)) != nil else { return }
            let victim = round % processes.count
            // With an even number of instances, the order changes after each pass so that every instance gets both.
            if (round + (processes.count.isMultiple(of: 2) ? round / processes.count : 0)).isMultiple(of: 2) {
                report.emit(Restarted(instance: victim + 1, grants: checker.verdict.grants))
                processes.terminateAndRestart(victim)
            } else {
                report.emit(Killed(instance: victim + 1, grants: checker.verdict.grants))
                processes.restart(victim)
            }
        }
    }

    private struct Restarted: Report.Event {
        var event = "restarted"
        var instance: Int
        var grants: Int
        var description: String { "instance \(instance) is shut down gracefully after \(grants) grants, and restarts" }
    }

    private struct Killed: Report.Event {
        var event = "killed"
        var instance: Int
        var grants: Int
        var description: String { "instance \(instance) is killed after \(grants) grants, and restarts" }
    }
}

/// Tracks the holder of each lock from the responses that clients receive, and counts violations.
final class HolderChecker: Sendable {
    private struct Holder {
        var client: Int
        var token: Int64
        var certainUntil: ContinuousClock.Instant
    }

    private let state = Mutex((holders: [String: Holder](), tokens: [String: Int64](), verdict: Verdict()))

    var verdict: Verdict { state.withLock { $0.verdict } }

    func granted(_ lock: String, to client: Int, token: Int64, certainUntil: ContinuousClock.Instant) {
        state.withLock { state in
            state.verdict.grants += 1
            if let holder = state.holders[lock], holder.certainUntil > .now { state.verdict.doubleHolders += 1 }
            if token <= (state.tokens[lock] ?? 0) { state.verdict.tokensOutOfOrder += 1 }
            state.tokens[lock] = token
            state.holders[lock] = Holder(client: client, token: token, certainUntil: certainUntil)
        }
    }

    func renewed(_ lock: String, by client: Int, certainUntil: ContinuousClock.Instant) {
        state.withLock { if $0.holders[lock]?.client == client { $0.holders[lock]?.certainUntil = certainUntil } }
    }

    /// - Parameter wasLost: Whether the client lost the lock before it finished its work.
    func left(_ lock: String, by client: Int, wasLost: Bool) {
        state.withLock { state in
            // A promise stays in force after a loss, because the client might not have learned of the loss in time.
            guard !wasLost else { return state.verdict.lost += 1 }
            if state.holders[lock]?.client == client { state.holders[lock] = nil }
        }
    }
}

/// The result of a load test.
struct Verdict: Report.Event {
    var event = "verdict"
    var grants = 0
    var lost = 0
    var doubleHolders = 0
    var tokensOutOfOrder = 0

    var passed: Bool { doubleHolders == 0 && tokensOutOfOrder == 0 && grants > 0 }

    var description: String {
        "\(grants) grants, \(lost) of them lost with an instance; \(doubleHolders) double holders, \(tokensOutOfOrder) tokens out of order"
    }
}
