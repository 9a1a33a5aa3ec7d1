import ArgumentParser
import ExampleSupport

/// Runs many readers against a cached value, and counts how often it is computed.
struct CacheCommand: AsyncParsableCommand, Sendable {
    static let configuration = CommandConfiguration(
        commandName: "cache",
        abstract: "Many readers request a value that expires every second; only one recomputes it.")

    @OptionGroup var environment: EnvironmentOptions

    @Option(help: "The number of instances.")
    var instances = 4

    @Option(help: "The number of readers per instance.")
    var readers = 50

    @Option(help: "How long the readers run, in seconds.")
    var seconds = 5.0

    @Flag(help: "Serve the old value while a new one is computed.")
    var stale = false

    @Flag(help: "Let every reader recompute an expired value, to show why the lock is needed.")
    var withoutLock = false

    @Flag(help: "Print one JSON object per line.")
    var json = false

    func validate() throws {
        guard (1...32).contains(instances) else {
            throw ValidationError("--instances \(instances): must be between 1 and 32")
        }
        guard (1...1000).contains(readers) else {
            throw ValidationError("--readers \(readers): must be between 1 and 1000")
        }
        guard (0.1...3600).contains(seconds) else {
            throw ValidationError("--seconds \(seconds): must be between 0.1 and 3600")
        }
    }

    func run() async throws {
        let options = environment
        let instances = instances
        let usesLock = !withoutLock
        let job = InstanceAssignment.Job.cache(readers: readers, seconds: seconds, servesStale: stale)
        let verdict = try await untilInterrupted {
            try await options.with { environment in
                let database = try environment.openDatabase()
                try await Bookings.prepare(database)
                let assignments = (1...instances).map {
                    InstanceAssignment(environment: environment, number: $0, usesLock: usesLock, job: job)
                }
                var verdict = try await ProcessPool.with("instance", assignments) { processes, messages in
                    await served(messages, by: processes.count)
                }
                verdict.computed = try await Bookings(database: database).count(onlyFinished: false)
                return verdict
            }
        }
        ExampleSupport.Report(isJSON: json).emit(verdict)
    }

    private func served(_ messages: AsyncStream<ProcessPool.Output<Message>>, by count: Int) async -> Verdict {
        var verdict = Verdict()
        var done = 0
        for await output in messages {
            guard case .served(let answers, let slowest) = output.message else { continue }
            verdict.answers += answers
            verdict.slowest = max(verdict.slowest, (slowest * 1000).rounded() / 1000)
            done += 1
            if done == count { break }
        }
        return verdict
    }

    private struct Verdict: ExampleSupport.Report.Event {
        var event = "verdict"
        var answers = 0
        var computed = 0
        var slowest = 0.0
        var description: String {
            "\(answers) reads, the slowest in \(slowest) s; the value was computed \(computed) times"
        }
    }
}
