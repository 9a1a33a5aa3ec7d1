import ArgumentParser
import ExampleSupport
import ZooKeeper
import ZooKeeperLocks

/// The configuration of one worker.
struct WorkerAssignment: Assignment {
    var environment: ExampleEnvironment
    /// The worker number, starting at 1.
    var number: Int
    var usesClaims: Bool
    /// A row whose processing always fails.
    var badRow: Int?
}

/// Runs a worker in a child process. It processes rows until it is terminated.
struct WorkerCommand: AsyncParsableCommand, Sendable {
    static let name = "worker"
    static let configuration = CommandConfiguration(commandName: name, shouldDisplay: false)

    @Argument(transform: WorkerAssignment.init(argument:))
    var assignment: WorkerAssignment

    func run() async throws {
        exitWithParent()
        let assignment = assignment
        try await untilInterrupted {
            let table = Table(database: try assignment.environment.openDatabase())
            try await ZooKeeperClient.with(assignment.environment.configuration("row-workers")) { client in
                var worker = Worker(assignment: assignment, table: table, claims: try claims(client))
                try await worker.work()
            }
        }
    }

    private func claims(_ client: ZooKeeperClient) throws -> BatchClaim {
        var options = BatchClaim.Options()
        options.label = "worker \(assignment.number)"
        return try client.batchClaim("/row-workers/rows", options: options)
    }
}

private struct Worker {
    struct BadRow: Error {}

    var assignment: WorkerAssignment
    var table: Table
    var claims: BatchClaim
    /// The batch size, which is adjusted to about half a second of work.
    var batch = 10

    /// The time it takes to process one row.
    private var pace: Duration { .milliseconds(2 * assignment.number) }

    mutating func work() async throws {
        while true {
            let start = ContinuousClock.now
            let rows = try await table.unfinished(limit: 2000)
            let done = try await take(rows)
            if done == 0 {
                // Other workers have claimed the remaining rows. Those become available again if they are not finished.
                try await Task.sleep(for: .milliseconds(100))
            } else {
                let seconds = (ContinuousClock.now - start) / .seconds(1)
                batch = min(200, max(1, Int(Double(done) / seconds / 2)))
            }
        }
    }

    private func take(_ rows: [Int]) async throws -> Int {
        guard assignment.usesClaims else {
            return try await run(Dictionary(uniqueKeysWithValues: rows.prefix(batch).map { ($0, nil) })) { _, _ in }
        }
        do {
            // Without shuffling, all workers would compete for the first rows.
            return try await claims.withBatch(of: rows.shuffled().map(String.init), upTo: batch) { batch in
                let tokens = batch.items.map { (Int($0.id) ?? 0, Optional($0.fencingToken)) }
                return try await run(Dictionary(uniqueKeysWithValues: tokens)) { row, isDone in
                    await batch.release("\(row)", cleanly: isDone)
                }
            }
        } catch {
            switch (error as? LockError)?.category {
            // The rows of a lost batch have been or will be claimed again, and a claim that failed holds no rows.
            case .lost, .unavailable, .overloaded: return 0
            default: throw error
            }
        }
    }

    private func run(_ tokens: [Int: FencingToken?], release: (Int, _ isDone: Bool) async -> Void) async throws -> Int {
        let rows = try await table.assign(tokens, worker: assignment.number)
        for row in rows {
            let token = tokens[row] ?? nil
            do {
                try await Task.sleep(for: pace)
                if row == assignment.badRow { throw BadRow() }
                try await table.finish(row, worker: assignment.number, token: token)
                await release(row, true)
            } catch let error where !Task.isCancelled {
                let isAbandoned = try await table.recordFailure(row, error, token: token)
                await release(row, isAbandoned)
            }
        }
        return rows.count
    }
}
