import ArgumentParser
import Glibc
import ToolArguments
import ZooKeeper

struct BenchCommand: AsyncParsableCommand, CleansUp {
    static let configuration = CommandConfiguration(
        commandName: "bench",
        abstract: "Measure how fast locks are on these servers.",
        discussion: """
            The first measurement is of a single write, which all others are compared with. The second is of a free \
            lock: one session takes a lock that nobody else wants and releases it, again and again, which takes as \
            long as two writes. The third is of a hand-over: several sessions queue for one lock, and the time counts \
            from the beginning of a release to the next grant, which takes as long as one. Where it takes much longer, \
            the processors of this machine or of the servers are busy. Do not run this on a busy ensemble.

            With --capacity, two more measurements send reads, and then writes, 256 at a time. They tell how many \
            clients would use up that rate. Plan for far fewer: requests over many connections cost the servers more. \
            If this machine is far from the servers, or its processors are the limit, run zklock on several at once, \
            and add the figures.

            Examples:
              zklock bench
              zklock bench --duration 10s --sessions 20
              zklock bench --capacity --sessions 12 --json
            """)

    @OptionGroup var connection: ConnectionOptions

    @Option(help: .init("How long each measurement lasts.", valueName: "duration"), transform: Duration.init(argument:))
    var duration = Duration.seconds(3)

    @Option(help: "How many sessions queue for one lock.")
    var sessions = 4

    @Flag(help: "Also load the servers fully, to find out how many clients they can keep.")
    var capacity = false

    @Flag(help: "Write one JSON object per line for each measurement.")
    var json = false

    @Argument(help: "The path for the locks (default: /zklock-bench).", transform: ConnectionOptions.path)
    var path = BenchCommand.defaultPath

    private static let defaultPath = NodePath.root.appending(unchecked: "zklock-bench")

    mutating func validate() throws {
        guard (2...500).contains(sessions) else { throw ValidationError("--sessions \(sessions): choose 2 to 500") }
        guard duration >= .milliseconds(100), duration <= .seconds(600) else {
            throw ValidationError("--duration \(duration.brief): choose 100 ms to 10 minutes")
        }
    }

    func run() async throws {
        // A reader that leaves early, such as `head`, must not end zklock before it has deleted its znodes.
        signal(SIGPIPE, SIG_IGN)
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
        // Others may have znodes below the path that was named.
        let name = "bench-" + String(UInt64.random(in: 0 ... .max), radix: 36)
        let bench = Bench(clients: clients, duration: duration, path: path.appending(unchecked: name))
        var error: (any Error)?
        do { try await measure(bench) } catch let failure { error = failure }
        // In a task of its own, since this one may be cancelled.
        await Task { [path] in
            await bench.cleanUp()
            if path == Self.defaultPath { try? await clients[0].delete(path) }
        }.value
        if let error { throw error }
    }

    /// Takes the measurements, for as long as their results can be written.
    private func measure(_ bench: Bench) async throws {
        let writes = try await bench.writes()
        guard tell(writes, beside: writes), tell(try await bench.freeLocks(), beside: writes),
            tell(try await bench.handOvers(), beside: writes), capacity, tell(try await bench.capacity(for: .reads))
        else { return }
        _ = tell(try await bench.capacity(for: .writes))
    }

    /// - Returns: Whether more may follow.
    private func tell(_ latency: BenchLatency, beside writes: BenchLatency) -> Bool {
        guard let text = latency.text(beside: writes) else {
            Zklock.complain("\(latency.subject.title): not once; choose a longer --duration")
            return true
        }
        return Zklock.show((json ? latency.json.text : text) + "\n")
    }

    /// - Returns: Whether more may follow.
    private func tell(_ capacity: BenchCapacity) -> Bool {
        Zklock.show((json ? capacity.json.text : capacity.text) + "\n")
    }
}
