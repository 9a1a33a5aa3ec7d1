import ArgumentParser
import Glibc
import ZooKeeper
import ZooKeeperLocks
import _ZooKeeperToolArguments

struct BenchCommand: AsyncParsableCommand, CleansUp {
    static let configuration = CommandConfiguration(
        commandName: "bench",
        abstract: "Measure lock performance on the given servers.",
        discussion: """
            Takes three measurements. The first is a single write, which is the baseline for the others. The second is \
            an uncontended lock that one session acquires and releases in a loop; each cycle should take as long as \
            two writes. The third is a handover between sessions that queue for one lock, timed from the start of a \
            release to the next grant; it should take as long as one write. Much longer times indicate that the CPUs \
            of this machine or of the servers are busy. Do not run this against a busy ensemble.

            With --capacity, two more measurements send reads and then writes, 256 at a time, and report how many \
            clients would saturate the measured rate. Plan for far fewer clients, because requests cost the servers \
            more when they are spread over many connections. If this machine is far from the servers or is limited by \
            its CPU, run zklock on several machines concurrently and add up the results.

            Examples:
              zklock bench
              zklock bench --duration 10s --sessions 20
              zklock bench --capacity --sessions 12 --json
            """)

    @OptionGroup var connection: ConnectionOptions

    @Option(help: .init("How long each measurement lasts.", valueName: "duration"), transform: Duration.init(argument:))
    var duration = Duration.seconds(3)

    @Option(help: "The number of sessions that compete for the lock.")
    var sessions = 4

    @Flag(help: "Also put the servers under full load to estimate how many clients they can support.")
    var capacity = false

    @Flag(help: "Print one line of JSON for each measurement.")
    var json = false

    @Argument(help: "The parent path for the test locks (default: /zklock-bench).", transform: ConnectionOptions.path)
    var path = BenchCommand.defaultPath

    private static let defaultPath = NodePath.root.appending(unchecked: "zklock-bench")

    mutating func validate() throws {
        guard (2...500).contains(sessions) else {
            throw ValidationError("--sessions must be from 2 to 500, but is \(sessions)")
        }
        guard duration >= .milliseconds(100), duration <= .seconds(600) else {
            throw ValidationError("--duration must be between 100 ms and 10 minutes, but is \(duration.brief)")
        }
    }

    func run() async throws {
        let configuration = try connection.configuration()
        var clients: [ZooKeeperClient] = []
        var error: (any Error)?
        do {
            for _ in 0..<sessions { clients.append(try await ZooKeeperClient.connect(configuration)) }
            try await measureAndCleanUp(clients)
        } catch let failure {
            error = failure
        }
        for client in clients { await client.close() }
        if let error { throw ZklockError("\(error)") }
    }

    private func measureAndCleanUp(_ clients: [ZooKeeperClient]) async throws {
        // Use a unique child path, because other clients may have znodes under the given path.
        let name = "bench-" + String(UInt64.random(in: 0 ... .max), radix: 36)
        let bench = Bench(clients: clients, duration: duration, path: path.appending(unchecked: name))
        var error: (any Error)?
        do { try await measure(bench) } catch let failure { error = failure }
        // Clean up in a separate task, because this one may have been cancelled.
        await Task { [path] in
            await bench.cleanUp()
            if path == Self.defaultPath { await clients[0].deleteIfUnused(path) }
        }.value
        if let error { throw error }
    }

    /// Runs the measurements, stopping early if a result cannot be written.
    private func measure(_ bench: Bench) async throws {
        let writes = try await bench.writes()
        guard report(writes, baseline: writes), report(try await bench.freeLocks(), baseline: writes),
            report(try await bench.handovers(), baseline: writes), capacity,
            report(try await bench.capacity(for: .reads))
        else { return }
        _ = report(try await bench.capacity(for: .writes))
    }

    /// - Returns: `false` if writing to standard output failed.
    private func report(_ latency: BenchLatency, baseline writes: BenchLatency) -> Bool {
        guard let text = latency.text(baseline: writes) else {
            Zklock.printMessage("\(latency.subject.title): no samples were collected; use a longer --duration")
            return true
        }
        return Zklock.writeOutput((json ? latency.json.text : text) + "\n")
    }

    /// - Returns: `false` if writing to standard output failed.
    private func report(_ capacity: BenchCapacity) -> Bool {
        Zklock.writeOutput((json ? capacity.json.text : capacity.text) + "\n")
    }
}
