import Locking
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// Reentrant locks that several may hold: readers and writers, and permits.
@Suite(.light) struct SharedReentrancyTests {
    private static let options: DistributedLock.Options = {
        var options = DistributedLock.Options()
        options.isReentrant = true
        return options
    }()

    /// A call that waits for itself waits for ever.
    private func withClient(_ body: @escaping @Sendable (ZooKeeperClient) async throws -> Void) async throws {
        try await within(.seconds(20)) { try await MemoryEnsemble().with { try await body($0) } }
    }

    /// Readers of other processes are in by then.
    @Test func aWriterThatWaitsIsRefusedAfterADowngrade() async throws {
        try await withClient { client in
            let table = try client.readWriteLock("/table", options: Self.options)
            let (reads, ends) = (Promise<Void>(), Promise<Void>())
            try await table.writeLock.withLock { lease in
                async let report: Void = table.readLock.withLock { _ in
                    reads.resolve(())
                    await ends.value()
                }
                await reads.value()
                let repair = Task { try await table.writeLock.withLock { _ in Issue.record("writes beside readers") } }
                try await Task.sleep(for: .milliseconds(50))
                try await lease.downgrade()
                ends.resolve(())
                try await report
                let error = await #expect(throws: LockError.self) { try await repair.value }
                guard case .wouldDeadlock = error else {
                    Issue.record("\(error as Any)")
                    return
                }
            }
        }
    }

    /// The lock is released by hand while one sibling is inside and another one waits to join.
    @Test func whoeverIsStillToJoinAfterTheReleaseQueues() async throws {
        try await withClient { client in
            let lock = try client.lock("/lock", options: Self.options)
            let (isInside, ends) = (Promise<Void>(), Promise<Void>())
            try await lock.withLock { outer in
                async let inside: Void = lock.withLock { _ in
                    isInside.resolve(())
                    await ends.value()
                }
                await isInside.value()
                async let late = lock.withLock { $0.fencingToken }
                try await until(2, wait: lock)
                await outer.release()
                ends.resolve(())
                try await inside
                let token = try await late
                #expect(token > outer.fencingToken)
            }
        }
    }

    /// Waits until so many are inside or wait to join, in the body that calls this.
    private func until(_ count: Int, wait lock: DistributedLock) async throws {
        while true {
            do {
                try await lock.withLock(timeout: .zero) { _ in _ = Issue.record("nobody is inside") }
                return
            } catch LockError.timedOut(_, count, _) {
                return
            } catch LockError.timedOut {
                await Task.yield()
            }
        }
    }

    // MARK: Permits

    @Test func permitsAreSharedByTheChainOfCalls() async throws {
        try await withClient { client in
            let exports = try client.semaphore("/exports", permits: 3, options: Self.options)
            try await exports.withPermits(3) { outer in
                try await exports.withPermits(2) { inner in
                    #expect(inner.fencingToken == outer.fencingToken)
                    let node = try await exports.withPermitsIfAvailable { $0.node }
                    #expect(node == outer.node)
                    let names = try await client.children(exports.path)
                    #expect(names.count == 1)
                }
                #expect(outer.isHeld)
            }
            try await expectNobodyLeft(at: exports.path, client)
        }
    }

    /// Two that want one permit are in together where there are two, and one that wants both is alone.
    @Test func siblingsShareWhatThereIs() async throws {
        try await withClient { client in
            let exports = try client.semaphore("/exports", permits: 2, options: Self.options)
            let (entered, asked, left) = (Recorder<Int>(), Recorder<Int>(), Recorder<Int>())
            try await exports.withPermits(2) { _ in
                try await withThrowingTaskGroup { group in
                    for sibling in 1...2 {
                        group.addTask {
                            try await exports.withPermits { _ in
                                entered.append(sibling)
                                while asked.all.isEmpty { try await Task.sleep(for: .milliseconds(1)) }
                                left.append(sibling)
                            }
                        }
                    }
                    // Whoever wants both would keep the second one out if it asked between the two.
                    while entered.all.count < 2 { try await Task.sleep(for: .milliseconds(1)) }
                    group.addTask {
                        asked.append(3)
                        try await exports.withPermits(2) { _ in #expect(left.all.count == 2) }
                    }
                    try await group.waitForAll()
                }
                try await exports.withPermits(2) { _ in #expect(left.all.count == 2) }
            }
        }
    }

    /// Whoever stands between waits for what the task has already.
    @Test func whoWouldWaitForThoseWhoWaitForItIsRefused() async throws {
        try await withClient { client in
            let exports = try client.semaphore("/exports", permits: 3, options: Self.options)
            try await exports.withPermits { _ in
                // One who can have its permits beside this task is no obstacle.
                let small = try await client.semaphore("/exports", permits: 3).acquire()
                let large = Task { try await client.semaphore("/exports", permits: 3).acquire(permits: 3) }
                try await untilChildren(of: exports.path, client, count: 3)
                let error = await #expect(throws: LockError.self) { try await exports.withPermits(2) { _ in } }
                guard case .wouldDeadlock(exports.path, let detail) = error else {
                    Issue.record("\(error as Any)")
                    return
                }
                #expect(detail.contains("2 more permits by a task that has 1 of 3"), "\(detail)")
                // With a timeout there is an end to it, and the other one may give up first.
                let waiter = Task { try await exports.withPermits(2, timeout: .seconds(20)) { _ in } }
                try await untilChildren(of: exports.path, client, count: 4)
                large.cancel()
                _ = try? await large.value
                await small.release()
                try await waiter.value
            }
            try await expectNobodyLeft(at: exports.path, client)
        }
    }

    @Test func moreThanThereAreBesideTheOwnIsRefused() async throws {
        try await withClient { client in
            let exports = try client.semaphore("/exports", permits: 3, options: Self.options)
            try await exports.withPermits { outer in
                // There are two more.
                try await exports.withPermits(2) { #expect($0.fencingToken > outer.fencingToken) }
                let error = await #expect(throws: LockError.self) { try await exports.withPermits(3) { _ in } }
                guard case .wouldDeadlock(exports.path, let detail) = error else {
                    Issue.record("\(error as Any)")
                    return
                }
                #expect(detail.contains("3 of 3 permits by a task that has 1"), "\(detail)")
            }
        }
    }

    /// All that the chain of calls holds counts, and not only what the innermost one asked for.
    @Test(arguments: [[5, 1, 3], [3, 4, 1, 1], [2, 3, 4], [2, 3, 1, 3]])
    func nobodyWaitsForWhatItsCallersHold(permits: [Int]) async throws {
        try await withClient { client in
            let exports = try client.semaphore("/exports", permits: 7, options: Self.options)
            @Sendable func nest(_ rest: ArraySlice<Int>) async throws {
                guard let count = rest.first else { return }
                try await exports.withPermits(count) { _ in try await nest(rest.dropFirst()) }
            }
            if permits == [3, 4, 1, 1] { return try await nest(permits[...]) }
            let error = await #expect(throws: LockError.self) { try await nest(permits[...]) }
            guard case .wouldDeadlock(exports.path, let detail) = error else {
                Issue.record("\(error as Any)")
                return
            }
            #expect(detail.contains("by a task that has 5"), "\(detail)")
            try await expectNobodyLeft(at: exports.path, client)
        }
    }

    /// A body that has ended still holds while a task that it has started runs on.
    @Test func nobodyWaitsForABodyThatWaitsForIt() async throws {
        try await withClient { client in
            let exports = try client.semaphore("/exports", permits: 7, options: Self.options)
            let error = Promise<(any Error)?>()
            try await exports.withPermits(5) { _ in
                let begun = Promise<Void>()
                Task {
                    try await exports.withPermits(1) { _ in
                        begun.resolve(())
                        // Usually the body has ended by then. If not, the answer is the same.
                        try await Task.sleep(for: .milliseconds(50))
                        do {
                            try await exports.withPermits(3) { _ in }
                            error.resolve(nil)
                        } catch let refusal {
                            error.resolve(refusal)
                        }
                    }
                }
                await begun.value()
            }
            guard case LockError.wouldDeadlock? = await error.value() else {
                Issue.record("\(await error.value() as Any)")
                return
            }
        }
    }

    /// While programs of the former version may come, there are no more permits than those know.
    @Test func moreThanThereAreDuringAnUpdateIsRefused() async throws {
        try await withClient { client in
            for (permits, former) in [(7, 3), (3, 7)] {
                let path = "/exports-\(former)"
                let exports = try client.semaphore(path, permits: permits, replacing: former, options: Self.options)
                try await exports.withPermits { _ in
                    try await exports.withPermits(2) { _ in }
                    let error = await #expect(throws: LockError.self) { try await exports.withPermits(3) { _ in } }
                    guard case .wouldDeadlock(exports.path, _) = error else {
                        Issue.record("\(error as Any)")
                        return
                    }
                }
            }
        }
    }

    // MARK: Readers and writers

    @Test func readersAndWritersJoinWhatCoversThem() async throws {
        try await withClient { client in
            let table = try client.readWriteLock("/table", options: Self.options)
            try await table.writeLock.withLock { writer in
                try await table.writeLock.withLock { #expect($0.fencingToken == writer.fencingToken) }
                try await table.readLock.withLock { reader in
                    #expect(reader.fencingToken == writer.fencingToken)
                    // Others may be reading beside it.
                    await #expect(throws: LockError.self) { try await table.writeLock.withLock { _ in } }
                    let error = await #expect(throws: LockError.self) { try await reader.downgrade() }
                    #expect(error?.session?.code == .invalidArgument)
                }
                try await writer.downgrade()
                await #expect(throws: LockError.self) { try await table.writeLock.withLock { _ in } }
                try await table.readLock.withLock { #expect($0.fencingToken == writer.fencingToken) }
            }
            try await expectNobodyLeft(at: table.path, client)
        }
    }

    /// With the outer lease alone nobody can be in the way: not even a writer that waits in between.
    @Test func aReaderInsideAReaderPassesAWriterThatWaits() async throws {
        try await withClient { client in
            let table = try client.readWriteLock("/table", options: Self.options)
            try await table.readLock.withLock { outer in
                let writer = Task.detached { try await client.readWriteLock("/table").writeLock.acquire() }
                try await untilChildren(of: table.path, client, count: 2)
                try await table.readLock.withLock { #expect($0.fencingToken == outer.fencingToken) }
                writer.cancel()
                _ = await writer.result
            }
        }
    }

    /// Without the option a reader inside a reader is another one.
    @Test func withoutTheOptionNobodyJoins() async throws {
        try await withClient { client in
            let table = try client.readWriteLock("/table")
            try await table.readLock.withLock { outer in
                try await table.readLock.withLock { #expect($0.fencingToken > outer.fencingToken) }
                let writer = Task.detached { try await table.writeLock.acquire() }
                try await untilChildren(of: table.path, client, count: 2)
                #expect(try await table.readLock.withLockIfAvailable { _ in } == nil)
                writer.cancel()
                _ = await writer.result
            }
        }
    }
}
