import Glibc
import ZooKeeper
import ZooKeeperLocks

/// Claims items in batches until all items are finished.
struct ClaimingWork: Work {
    private let store: TokenStore
    private let number: Int
    /// The number of workers that start together, so that none starts late and finds no work left.
    private let workers: Int
    private let items: Int
    private let batch: Int
    /// The time needed to process one item.
    private let itemDuration: Duration
    /// After finishing this many items, the worker pauses once in the middle of the next item, long enough for the test
    /// to kill it. 0 disables the pause.
    private let pauseAfter: Int
    private let finished = Finished()

    init?(file: String, numbers: [Int]) {
        guard numbers.count == 6 else { return nil }
        store = TokenStore(file: file)
        (number, workers, items, batch) = (numbers[0], numbers[1], numbers[2], numbers[3])
        (itemDuration, pauseAfter) = (.milliseconds(numbers[4]), numbers[5])
    }

    /// How many items this worker has finished.
    private actor Finished {
        private(set) var count = 0

        func add() { count += 1 }
    }

    func run(_ client: ZooKeeperClient) async throws {
        var options = BatchClaim.Options()
        options.label = "worker-\(number)"
        let recipe = try client.batchClaim("/jobs/rows", options: options)
        try await waitForAllWorkers(client)
        while true {
            let rest = store.unfinished(of: items)
            if rest.isEmpty { return }
            do {
                let claimed = try await recipe.claim(rest.map { "row-\($0)" }, upTo: batch)
                // Other workers hold all remaining items, but they may still be killed.
                if claimed.isEmpty { try await Task.sleep(for: .milliseconds(50)) }
                for item in claimed.items { await work(item, of: claimed) }
                await claimed.release()
            } catch {
                // The session has expired, for example because the process was stopped. Retry with the next session.
                try await Task.sleep(for: .milliseconds(50))
            }
        }
    }

    /// Waits until all workers have registered. The znodes are persistent, so they remain even if a worker is killed.
    private func waitForAllWorkers(_ client: ZooKeeperClient) async throws {
        let path = try NodePath("/present")
        try await client.ensureExists(path, mode: .persistent)
        try await client.create(path.appending("worker-"), mode: .persistentSequential)
        while true {
            let (names, watch) = try await client.childrenAndWatch(path)
            if names.count >= workers { return }
            _ = try await watch.event()
        }
    }

    private func work(_ item: ClaimedItem, of batch: ClaimedBatch) async {
        guard let row = Int(item.id.dropFirst(4)) else { return }
        // Check the lease only here and not between the steps, so that stale writes reach the store, which must reject
        // them.
        guard (try? batch.checkHeld(item.id)) != nil else { return }
        let token = item.fencingToken.rawValue
        switch store.begin(row, token: token) {
        case .refused: return
        case .finishedBefore: report(item, "finished before")
        case .accepted:
            let count = await finished.count
            let pauses = pauseAfter > 0 && count == pauseAfter
            try? await Task.sleep(for: pauses ? .seconds(5) : itemDuration)
            guard case .accepted = store.finish(row, token: token, worker: number) else {
                return report(item, "refused")
            }
            await finished.add()
            if item.attempt > 1 {
                report(item, "attempt \(item.attempt) after \(item.previousOwner?.label ?? "nobody")")
            }
        }
        await batch.release(item.id)
    }

    private func report(_ item: ClaimedItem, _ text: String) {
        print("\(number) \(item.id) \(text)")
        fflush(nil)
    }
}
