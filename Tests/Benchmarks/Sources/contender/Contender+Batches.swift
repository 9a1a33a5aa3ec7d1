import Synchronization
import ZooKeeper
import ZooKeeperLocks

extension Contender {
    /// Lets one worker for each session claim and finish batches, until all rows of a table are finished.
    static func batches(_ request: Request, _ sessions: Sessions) async throws -> Response {
        let clients = try await sessions.first(request.sessions ?? 8)
        let size = request.batchSize ?? 1
        let table = RowTable(count: request.count ?? 1)
        var response = try await timeCalls(clients.count, tasks: clients.count) { worker in
            let claim = try clients[worker].batchClaim(request.path)
            // Like a query with a limit, this returns only enough candidates to keep all workers busy.
            while case let rows = table.unfinished(limit: 2 * size * clients.count), !rows.isEmpty {
                try await claim.withBatch(of: rows.shuffled(), upTo: size) { batch in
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
    private struct State {
        var isFinished: [Bool]
        var firstUnfinished = 0
    }

    private let state: Mutex<State>

    init(count: Int) { state = Mutex(State(isFinished: Array(repeating: false, count: count))) }

    var finishedCount: Int { state.withLock { $0.isFinished.count { $0 } } }

    func unfinished(limit: Int) -> [String] {
        state.withLock { state in
            let rows = state.isFinished.indices.dropFirst(state.firstUnfinished)
            let unfinished = Array(rows.lazy.filter { [state] in !state.isFinished[$0] }.prefix(limit))
            state.firstUnfinished = unfinished.first ?? state.isFinished.count
            return unfinished.map(String.init)
        }
    }

    func finish(_ row: String) {
        state.withLock { if let index = Int(row) { $0.isFinished[index] = true } }
    }
}
