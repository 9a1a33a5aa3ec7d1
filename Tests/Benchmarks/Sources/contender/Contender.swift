import FoundationEssentials
import Glibc
import ZooKeeper
import ZooKeeperLocks

/// The benchmark contender for this package. Usage: `contender SESSION-TIMEOUT-MS HOST:PORT...`. It reads requests from
/// standard input.
@main
struct Contender {
    /// Synchronous because valgrind cannot handle what an asynchronous `main` does to the main thread.
    static func main() throws {
        let arguments = CommandLine.arguments.dropFirst()
        guard let first = arguments.first, let timeout = Int(first), arguments.count > 1 else {
            put("usage: contender SESSION-TIMEOUT-MS HOST:PORT...", to: STDERR_FILENO)
            exit(64)
        }
        let sessions = Sessions(servers: Array(arguments.dropFirst()), timeout: .milliseconds(timeout))
        let (decoder, encoder) = (JSONDecoder(), JSONEncoder())
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        encoder.keyEncodingStrategy = .convertToSnakeCase
        // The main thread only reads requests. The work runs on the cooperative thread pool, as it would in a service.
        while let line = readLine() {
            var response: Response
            do {
                let request = try decoder.decode(Request.self, from: Data(line.utf8))
                response = BlockingResult().value(of: {
                    do { return try await perform(request, sessions) } catch { return Response(error: "\(error)") }
                })
                if request.omitsTimes == true { response.timesNs = nil }
            } catch {
                response = Response(error: "\(error)")
            }
            put(String(decoding: try encoder.encode(response), as: UTF8.self), to: STDOUT_FILENO)
        }
        BlockingResult().value(of: { await sessions.close() })
    }

    private static func put(_ line: String, to file: Int32) {
        var rest = Array("\(line)\n".utf8)[...]
        while !rest.isEmpty {
            let written = rest.withUnsafeBytes { write(file, $0.baseAddress, $0.count) }
            guard written > 0 else { exit(1) }
            rest = rest.dropFirst(written)
        }
    }

    private static func perform(_ request: Request, _ sessions: Sessions) async throws -> Response {
        switch request.workload {
        case .cycle: try await cycle(request, sessions)
        case .revisit: try await revisit(request, sessions)
        case .keys: try await keys(request, sessions)
        case .arrivals: try await arrivals(request, sessions)
        case .demand: try await demand(request, sessions)
        case .fleet: try await fleet(request, sessions)
        case .recovery: try await recovery(request, sessions)
        case .backlog: try await backlog(request, sessions)
        case .contend: try await contend(request, sessions)
        case .chain: try await chain(request, sessions)
        case .idle: try await idle(request, sessions)
        case .hold, .wait: try await take(request, sessions)
        case .holdMany: try await holdMany(request, sessions)
        case .queue: try await queue(request, sessions)
        case .sets: try await sets(request, sessions)
        case .once: try await once(request, sessions)
        case .batches: try await batches(request, sessions)
        case .jobs: try await jobs(request, sessions)
        case .idleJobs: try await idleJobs(request, sessions)
        case .znodes: try await znodes(request, sessions)
        }
    }
}
