import Synchronization
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

extension Work {
    /// Counts the single keys of the key set that this worker has been granted.
    ///
    /// A fault delays those keys and the worker's `withLocks` call alike, so the count measures starvation where a
    /// time limit could not.
    final class SingleKeyGrants: Sendable {
        let count = Atomic(0)
    }

    /// Locks the whole key set, while all workers keep creating and deleting the paths of its keys.
    func wholeKeySet(_ random: inout SeededGenerator) async throws {
        // Let the other workers' single keys get going again.
        try await Task.sleep(for: .milliseconds(500 + Int(random.next() % 500)))
        let lock = try client.keyedLock(Paths.keySet)
        let before = singleKeyGrants.count.load(ordering: .relaxed)
        var isGranted = false
        func record(failure: String?) {
            let overtakes = singleKeyGrants.count.load(ordering: .relaxed) - before
            journal.write(.keySetCall(isGranted: isGranted, overtakes: overtakes, failure: failure))
        }
        do {
            try await attempt(Paths.checkedSetKeys.map { try lock.path(of: $0).string }, for: .milliseconds(5)) {
                body in
                try await lock.withLocks(Paths.setKeys) { lease in
                    isGranted = true
                    record(failure: nil)
                    await body(lease)
                }
            }
        } catch {
            if !isGranted { record(failure: Observation.failure(error)) }
            throw error
        }
    }

    func singleKeyOfSet(_ random: inout SeededGenerator) async throws {
        let lock = try client.keyedLock(Paths.keySet)
        let key = Paths.setKeys[Int(random.next() % UInt64(Paths.setKeys.count))]
        if Paths.checkedSetKeys.contains(key) {
            try await attempt([lock.path(of: key).string], for: .zero) { body in
                try await lock.withLock(key) { await body($0) }
            }
        } else {
            try await lock.withLock(key) { _ in _ = singleKeyGrants.count.add(1, ordering: .relaxed) }
        }
        // The longer pause keeps a back-off of `withLocks` after a fault far below the limit on overtakes.
        try await Task.sleep(for: .milliseconds(assignment.locksKeySet ? 250 : 10))
    }
}
