import TestSupport
import Testing
import ZooKeeperTestKit

@testable import ZooKeeper
@testable import ZooKeeperLocks

@Suite(.lightweight) struct ResultRemovalTests {
    @Test func removesOnlyOldResultsThatNoCallerUses() async throws {
        try await InterceptedEnsemble().with { client, _ in
            #expect(try await client.removeRunOnceResults(under: "/keys", olderThan: .zero) == 0)
            for name in (0..<100).map(String.init) + ["held", "has-data", "has-child", "foreign"] {
                try await client.runOnce("/keys/\(name)").run { _ in }
            }
            try await client.runOnce("/keys/1").invalidate()
            try await client.ensureExists("/keys/2/lock")
            try await client.set("/keys/has-data", data: [1])
            try await client.create("/keys/has-child/notes")
            try await client.set("/keys/foreign/result", data: [1])
            let lease = try await client.lock("/keys/held/lock").acquire()

            #expect(try await client.removeRunOnceResults(under: "/keys", olderThan: .seconds(Int64.max)) == 0)
            #expect(try await client.removeRunOnceResults(under: "/keys", olderThan: .seconds(3600)) == 0)
            #expect(try await client.removeRunOnceResults(under: "/keys", olderThan: .zero) == 100)
            let left = try await client.children("/keys").filter { $0 != "%removal" }
            #expect(left.sorted() == ["foreign", "has-child", "has-data", "held"])
            await lease.release()
            await #expect(throws: LockError.self) {
                try await client.removeRunOnceResults(under: "/keys", olderThan: .seconds(-1))
            }
        }
    }

    /// The second case recreates the result with its earlier version, after the first removal has lost its lock.
    @Test(arguments: [false, true]) func delayedRemovalKeepsANewerResult(isRecreated: Bool) async throws {
        let ensemble = InterceptedEnsemble()
        try await ensemble.with { slow, interceptor in
            try await ensemble.with { client, _ in
                let once = try client.runOnce("/keys/a")
                try await client.create("/keys")
                try await once.run { _ in }
                interceptor.setRule { $0.deletesAtAnyVersion(once.result) ? .pause : .forward }
                let removal = Task { try await slow.removeRunOnceResults(under: "/keys", olderThan: .zero) }
                try await waitUntil { !interceptor.held.isEmpty }
                if isRecreated {
                    try await client.break(client.queue(of: NodePath("/keys/%removal")).entries[0])
                    #expect(try await client.removeRunOnceResults(under: "/keys", olderThan: .zero) == 1)
                } else {
                    try await once.invalidate()
                }
                // A new client repeats the first one's writes, so only the fence can reject the delayed transaction.
                try await ensemble.with { other, _ in _ = try await other.runOnce(once.path).value { _ in [2] } }
                interceptor.resume()
                #expect((try? await removal.value) == (isRecreated ? nil : 0))
                try await slow.sync(.root)
                #expect(try await once.current() == [2])
            }
        }
    }

    /// A failed body deletes its own start record, and a new result can then have that record's version.
    @Test func removalKeepsAResultThatReplacesTheStartRecordThatItHasRead() async throws {
        struct Declined: Error {}
        let ensemble = InterceptedEnsemble()
        try await ensemble.with { slow, interceptor in
            try await ensemble.with { client, _ in
                try await client.create("/keys")
                let once = try client.runOnce("/keys/a", options: .init(timeToLive: .seconds(3600)))
                var removal: Task<Int, any Error>?
                try? await once.run { _ in
                    interceptor.setRule { if case .exists(once.path, _) = $0 { .pause } else { .forward } }
                    removal = Task.detached { try await slow.removeRunOnceResults(under: "/keys", olderThan: .zero) }
                    try await waitUntil { !interceptor.held.isEmpty }
                    throw Declined()
                }
                // In an existing path, the result is created and then set, like a start record.
                try await client.create(once.path)
                _ = try await once.value { _ in [2] }
                try await waitUntil { try await client.children(once.path) == ["result"] }
                interceptor.resume()
                #expect(try await removal?.value == 0)
                #expect(try await once.current() == [2])
            }
        }
    }

    /// The next holder after a crash would delete that record too, if its body fails.
    @Test func removalKeepsAResultThatFollowsTheFailedRetryOfACrashedCall() async throws {
        struct Declined: Error {}
        let ensemble = InterceptedEnsemble()
        try await ensemble.with { crashing, _ in
            try await crashing.create("/keys")
            try? await crashing.runOnce("/keys/a").run { _ in await crashing.close() }
        }
        try await ensemble.with { slow, interceptor in
            try await ensemble.with { client, _ in
                let once = try client.runOnce("/keys/a", options: .init(timeToLive: .seconds(3600)))
                interceptor.setRule { $0.deletesAtAnyVersion(once.result) ? .pause : .forward }
                let removal = Task { try await slow.removeRunOnceResults(under: "/keys", olderThan: .zero) }
                try await waitUntil { !interceptor.held.isEmpty }
                try? await once.run { _ in throw Declined() }
                try await client.ensureExists(once.path)
                _ = try await once.value { _ in [2] }
                interceptor.resume()
                #expect(try await removal.value == 0)
                #expect(try await once.current() == [2])
            }
        }
    }

    /// The servers can delete a lock's empty container at any time.
    @Test(arguments: [false, true], [false, true])
    func resultIsRemovedAlthoughItsLockDisappears(afterReads: Bool, isUsedAgain: Bool) async throws {
        let ensemble = InterceptedEnsemble()
        try await ensemble.with { slow, interceptor in
            try await ensemble.with { client, _ in
                let lock = try NodePath("/keys/b/lock")
                for name in ["a", "b", "c"] { try await client.runOnce("/keys/\(name)").run { _ in } }
                try await client.ensureExists(lock)
                interceptor.setRule {
                    if case .get(lock, _) = $0, !afterReads { return .pause }
                    return $0.operations.contains(.delete(lock, version: 0)) ? .pause : .forward
                }
                let removal = Task { try await slow.removeRunOnceResults(under: "/keys", olderThan: .zero) }
                try await waitUntil { !interceptor.held.isEmpty }
                try await client.delete(lock)
                // A caller arrives just before the transaction that no longer deletes the lock.
                let result = try NodePath("/keys/b/result")
                interceptor.resume { $0.deletesAtAnyVersion(result) ? .pause : .forward }
                try await waitUntil(within: .seconds(30)) { !interceptor.held.isEmpty }
                let lease = isUsedAgain ? try await client.lock(lock).acquire() : nil
                interceptor.resume()
                #expect(try await removal.value == (isUsedAgain ? 2 : 3))
                #expect((try await slow.exists(result) != nil) == isUsedAgain)
                await lease?.release()
            }
        }
    }

    @Test func missingPermissionIsThrownAfterTheOtherResultsAreRemoved() async throws {
        try await InterceptedEnsemble().with { client, _ in
            for name in ["a", "b", "c"] { try await client.runOnce("/keys/\(name)").run { _ in } }
            try await client.setACL([.readable], of: "/keys/b")
            let error = await #expect(throws: LockError.self) {
                try await client.removeRunOnceResults(under: "/keys", olderThan: .zero)
            }
            #expect(error?.session?.code == .notAuthorized)
            #expect(try await client.children("/keys") == ["b"])
        }
    }

    /// Servers before 3.10 never delete a container that has had no child.
    @Test func pathsOfACallThatNeverJoinedTheQueueAreRemoved() async throws {
        try await InterceptedEnsemble().with { client, _ in
            for path in ["abandoned/lock", "has-child/lock", "has-child/notes", "empty"] {
                // Like 1.0.2, this leaves containers that have never had a child.
                let data = path.hasSuffix("lock") ? ParentData.empty : []
                try await client.createIfMissing("/keys/\(path)", data: data, mode: .container)
            }
            let lease = try await client.lock("/keys/held/lock").acquire()
            try await client.removeRunOnceResults(under: "/keys", olderThan: .seconds(3600))
            #expect(try await client.exists("/keys/abandoned/lock") != nil)
            #expect(try await client.removeRunOnceResults(under: "/keys", olderThan: .zero) == 0)
            #expect(try await client.children("/keys").filter { $0 != "%removal" } == ["empty", "has-child", "held"])
            await lease.release()
        }
    }

    @Test func deniedResultsAreNotResentWithEachOther() async throws {
        try await InterceptedEnsemble().with { client, interceptor in
            for number in 0..<30 {
                try await client.runOnce("/keys/\(number)").run { _ in }
                try await client.setACL([.readable], of: "/keys/\(number)")
            }
            let (result, attempts) = (try NodePath("/keys/0/result"), Recorder<Transaction.Operation>())
            interceptor.setRule {
                for operation in $0.operations { attempts.append(operation) }
                return .forward
            }
            await #expect(throws: LockError.self) {
                try await client.removeRunOnceResults(under: "/keys", olderThan: .zero)
            }
            #expect(Request.commit(attempts.all).deletesAtAnyVersion(result) && attempts.all.count < 30 * 8)
        }
    }

    @Test(arguments: [false, true]) func removalWithoutRoomForItsLockStopsOnceAnotherBegins(otherHasRoom: Bool)
        async throws
    {
        let ensemble = InterceptedEnsemble()
        try await ensemble.with { slow, slowRequests in
            try await ensemble.with { client, requests in
                let once = try client.runOnce("/keys/a")
                try await client.create("/keys")
                try await once.run { _ in }
                slowRequests.setRule {
                    $0.entryCount > 0
                        ? .reject(.quotaExceeded)
                        : $0.deletesAtAnyVersion(once.result) ? .pause : .forward
                }
                let removal = Task { try await slow.removeRunOnceResults(under: "/keys", olderThan: .zero) }
                try await waitUntil { !slowRequests.held.isEmpty }
                requests.setRule { $0.entryCount > 0 && !otherHasRoom ? .reject(.quotaExceeded) : .forward }
                #expect(try await client.removeRunOnceResults(under: "/keys", olderThan: .zero) == 1)
                requests.resume()
                _ = try await once.value { _ in [2] }
                slowRequests.resume()
                #expect(try await removal.value == 0)
                #expect(try await once.current() == [2])
            }
        }
    }

    @Test func containerThatNeverHadAChildIsRemovedButAnEmptyZnodeStays() async throws {
        try await MemoryEnsemble(containerCheckInterval: .milliseconds(20)).with { client in
            for path in ["/keys", "/keys/flag"] { try await client.create(path) }
            try await client.create("/keys/broken", mode: .container)
            try await client.removeRunOnceResults(under: "/keys", olderThan: .zero)
            try await waitUntil { try await client.exists("/keys/broken") == nil }
            #expect(try await client.exists("/keys/flag") != nil)
        }
    }
}
