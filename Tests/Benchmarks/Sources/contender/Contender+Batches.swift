import Synchronization
import ZooKeeper
import ZooKeeperLocks

extension Contender {
    /// Lets one worker for each session claim and finish batches, until all rows of a table are finished.
    static func batches(_ request: Request, _ sessions: Sessions) async throws -> Response {
        let clients = try await sessions.first(request.sessions ?? 8)
        let size = request.batchSize ?? 1
        let count = request.count ?? 1
        let table = RowTable(count: count)
        var response = try await timeCalls(clients.count, tasks: clients.count) { worker in
            let claim = try clients[worker].batchClaim(request.path)
            // Like a query with a limit, this returns only enough candidates to keep the workers busy.
            func candidates() -> [String] {
                guard request.hasOwnRows == true else {
                    return table.unfinished(limit: 2 * size * clients.count).shuffled()
                }
                return table.unfinished(limit: 2 * size, from: worker * count / clients.count)
            }
            while case let rows = candidates(), !rows.isEmpty {
                try await claim.withBatch(of: rows, upTo: size) { batch in
                    for item in batch.items { table.finish(item.id) }
                }
            }
        }
        response.grants = table.finishedCount
        return response
    }
}

/// Stands in for the application's database.
private final class RowTable: Sendable {
    private let isFinished: Mutex<[Bool]>

    init(count: Int) { isFinished = Mutex(Array(repeating: false, count: count)) }

    var finishedCount: Int { isFinished.withLock { $0.count { $0 } } }

    /// Returns the next unfinished rows, and continues with the first row after the last.
    func unfinished(limit: Int, from start: Int = 0) -> [String] {
        isFinished.withLock { isFinished in
            var rows: [String] = []
            for offset in isFinished.indices where rows.count < limit {
                let row = (start + offset) % isFinished.count
                if !isFinished[row] { rows.append(String(row)) }
            }
            return rows
        }
    }

    func finish(_ row: String) {
        isFinished.withLock { if let index = Int(row) { $0[index] = true } }
    }
}
