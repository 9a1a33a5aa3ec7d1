import TestSupport
import Testing
import ZooKeeperTestKit
import _ZooKeeperMutex

@testable import ZooKeeper
@testable import ZooKeeperLocks

/// Tests the entry that creates a result's path, and the release that stores the result.
@Suite(.lightweight) struct FirstUseTests {
    private struct Declined: Error {}

    private let ensemble = InterceptedEnsemble(deletesContainers: false)
    private let log = Recorder<String>()

    /// Runs `body` with a client that has already created the parent and the anchor of its ACL.
    private func with(_ body: (RunOnce, InterceptedEnsemble.Interceptor) async throws -> Void) async throws {
        try await ensemble.with(MemoryEnsemble.testConfiguration.logging(to: log)) { client, interceptor in
            try await client.runOnce("/paid/earlier").run { _ in }
            try await body(client.runOnce("/paid/order"), interceptor)
        }
    }

    @Test func concurrentCallsShareTheirTransactions() async throws {
        try await with { once, interceptor in
            let client = once.client
            let leases = Recorder<Lease>()
            let mayReturn = Promise<Void>()
            let calls = (0..<40).map { number in
                Task {
                    try await client.runOnce("/paid/\(number)").value { lease in
                        leases.append(lease)
                        await mayReturn.value()
                        return [UInt8(number)]
                    }
                }
            }
            try await waitUntil { leases.all.count == 40 }
            let writes = Counter()
            interceptor.setRule { _ in .pause }
            mayReturn.resolve(())
            try await waitUntil { leases.all.allSatisfy(\.isLockReleased) }
            interceptor.resume { request in
                if request.changesZnodes { writes.add() }
                return .forward
            }
            for (number, call) in calls.enumerated() { #expect(try await call.value == [UInt8(number)]) }
            #expect(writes.value < 20)
            for number in 0..<40 { #expect(try await client.runOnce("/paid/\(number)").current() == [UInt8(number)]) }
        }
    }

    @Test(arguments: [nil, "request"]) func failedBodyLeavesOnlyItsFingerprint(_ fingerprint: String?) async throws {
        try await with { once, _ in
            let once = try once.client.runOnce(once.path, options: .init(fingerprint: fingerprint))
            await #expect(throws: Declined.self) { try await once.run { _ in throw Declined() } }
            let children = try? await once.client.children(once.path)
            #expect(children == (fingerprint == nil ? nil : ["result"]))
        }
    }

    @Test(arguments: [nil, "request"]) func callThatIsCancelledInItsEntryLeavesNothing(_ fingerprint: String?)
        async throws
    {
        try await with { once, interceptor in
            let once = try once.client.runOnce(once.path, options: .init(fingerprint: fingerprint))
            interceptor.setRule { $0.entryCount > 0 ? .pause : .forward }
            let call = Task { try await once.run { _ in Issue.record("the call was cancelled") } }
            try await waitUntil { !interceptor.held.isEmpty }
            call.cancel()
            interceptor.resume()
            await #expect(throws: CancellationError.self) { try await call.value }
            try await waitUntil { try await once.client.exists(once.path) == nil }
        }
    }

    @Test(arguments: [false, true]) func lastOfSeveralCallersDeletesTheQueue(fails: Bool) async throws {
        try await with { once, _ in
            try await with { other, _ in
                var waiter: Task<[UInt8], any Error>?
                let own = try? await once.value { _ in
                    waiter = Task.detached { try await other.value { _ in throw Declined() } }
                    try await waitForChildren(of: once.lock, count: 2)
                    if fails { throw Declined() }
                    return [1]
                }
                let received = try? await waiter?.value
                #expect(received == own)
                #expect(own == (fails ? nil : [1]))
                try await waitUntil { (try? await once.client.children(once.path)) == (fails ? nil : ["result"]) }
            }
        }
    }

    enum Fate: CaseIterable {
        case executed, lost, executedLate, executedAndInvalidated, executedAndReplaced, executedAndRemoved
    }

    @Test(arguments: Fate.allCases) func releaseWithoutResponseReportsALossOnlyIfItsResultMayBeMissing(fate: Fate)
        async throws
    {
        try await with { once, interceptor in
            let release = Promise<Request>()
            let call = Task {
                try await once.value { lease in
                    interceptor.setRule { [node = lease.node] request in
                        guard request.deletes(node), release.resolve(request) else {
                            return release.current == nil ? .forward : .pause
                        }
                        return fate == .lost || fate == .executedLate ? .lose : .loseResponse
                    }
                    return [1]
                }
            }
            try await waitUntil { interceptor.held.contains(where: \.concernsResult) }
            try await with { other, _ in
                switch fate {
                case .executed, .lost: break
                case .executedLate: _ = try await other.client.perform(release.value())
                case .executedAndInvalidated: try await other.invalidate()
                case .executedAndReplaced:
                    try await other.invalidate()
                    _ = try await other.value { _ in [2] }
                case .executedAndRemoved: try await other.client.removeRunOnceResults(under: "/paid", olderThan: .zero)
                }
            }
            interceptor.resume()
            // These look like a lock that was broken before the release.
            let isUnknown = fate == .executedAndReplaced || fate == .executedAndRemoved
            if isUnknown {
                #expect(await #expect(throws: LockError.self) { try await call.value }?.category == .lost)
            } else {
                #expect(try await call.value == [1])
            }
            let stored: [Fate: [UInt8]] = [.executed: [1], .lost: [1], .executedLate: [1], .executedAndReplaced: [2]]
            #expect(try await once.current() == stored[fate])
            try await waitUntil { try await once.client.exists(once.lock.path) == nil }
            await flushLog()
            #expect(isUnknown || log.all.allSatisfy { $0.hasPrefix("info") })
        }
    }

    enum Successor: CaseIterable { case succeeds, hasFingerprint, fails }

    @Test(arguments: [false, true], Successor.allCases)
    func releaseOfABrokenLockStoresNothing(losesResponse: Bool, successor: Successor) async throws {
        let stored: [UInt8]? = successor == .fails ? nil : [2]
        try await with { once, interceptor in
            let node = Promise<NodePath>()
            let call = Task {
                try await once.value { lease in
                    node.resolve(lease.node)
                    let attempts = Counter()
                    interceptor.setRule { request in
                        guard request.concernsResult else { return .forward }
                        return attempts.add() == 1 && losesResponse ? .lose : .pause
                    }
                    return [1]
                }
            }
            try await waitUntil { interceptor.held.contains(where: \.concernsResult) }
            try await with { other, _ in
                try await other.client.delete(node.value())
                let fingerprint = successor == .hasFingerprint ? "a" : nil
                let value = try? await other.client.runOnce(other.path, options: .init(fingerprint: fingerprint)).value
                { _ in
                    guard let stored else { throw Declined() }
                    return stored
                }
                #expect(value == stored)
            }
            interceptor.resume()
            let error = await #expect(throws: LockError.self) { try await call.value }
            #expect(error?.category == .lost)
            #expect(try await once.current() == stored)
        }
    }

    @Test func resultsAreSentWhileEarlierWritesHaveNoResponse() async throws {
        try await with { once, _ in
            let running = Counter()
            let mayReturn = Promise<Void>()
            let calls = (0..<20).map { number in
                Task {
                    try await once.client.runOnce("/paid/\(number)").run { _ in
                        running.add()
                        await mayReturn.value()
                    }
                }
            }
            try await waitUntil { running.value == 20 }
            ensemble.stall(.responsesAndEvents, of: once.client)
            mayReturn.resolve(())
            try await ensemble.with { other, _ in
                for number in 0..<20 {
                    try await waitUntil { try await other.runOnce("/paid/\(number)").current() == [] }
                }
            }
            await ensemble.endStalls()
            for call in calls { try await call.value }
        }
    }

    @Test func closingTheClientDeletesThePathsOfItsRunningBodies() async throws {
        try await with { once, _ in
            let running = Counter()
            await withTaskGroup { group in
                for number in 0..<20 {
                    group.addTask {
                        try? await once.client.runOnce("/paid/\(number)").run { _ in
                            running.add()
                            _ = await Promise<Void>().valueUnlessCancelled()
                            throw Declined()
                        }
                    }
                }
                try? await waitUntil { running.value == 20 }
                await once.client.close()
            }
        }
        try await with { once, _ in
            let left = try await once.client.children("/paid")
            #expect(left == ["earlier"])
        }
    }

    @Test func leaseEndsBeforeItsReleaseIsSent() async throws {
        try await with { once, interceptor in
            let wasHeld = Promise<Bool>()
            try await once.run { lease in
                interceptor.setRule { [node = lease.node] request in
                    if request.deletes(node) { wasHeld.resolve(!lease.isLockReleased) }
                    return .forward
                }
            }
            #expect(wasHeld.current == false)
        }
    }

    @Test func watchdogThatOutlastsTheBodyKeepsTheLock() async throws {
        try await with { once, _ in
            let hasBegun = Promise<NodePath>()
            let mayEnd = Promise<Void>()
            var closure: Task<Void, any Error>?
            try await once.run { lease in
                closure = Task.detached {
                    try await lease.withWatchdog {
                        hasBegun.resolve(lease.node)
                        await mayEnd.value()
                    }
                }
                _ = await hasBegun.value()
            }
            #expect(try await once.current() == [])
            #expect(try await once.client.exists(hasBegun.value()) != nil)
            mayEnd.resolve(())
            try await closure?.value
        }
    }

    @Test(arguments: [ACL.Permissions.read, .write, .create, .delete])
    func bodyDoesNotStartWithoutEachPermission(_ missing: ACL.Permissions) async throws {
        try await with { once, _ in
            var acl = ACL.open
            acl.permissions.remove(missing)
            let once = try once.client.runOnce(
                once.path, options: .init(acl: [acl], timeToLive: .seconds(60), fingerprint: "a"))
            let error = await #expect(throws: LockError.self) {
                try await once.run { _ in Issue.record("the body ran") }
            }
            #expect(error?.session?.code == (missing == .write ? .notAuthorized : .invalidACL))
        }
    }

    @Test func removalDeletesWhatACrashAndADeletedResultLeave() async throws {
        try await with { once, _ in _ = try? await once.run { _ in await once.client.close() } }
        try await with { once, _ in
            #expect(try await once.inspect().result?.state == .started)
            try await once.client.runOnce("/paid/deleted").run { _ in }
            try await once.client.delete("/paid/deleted/result")
            #expect(try await once.client.removeRunOnceResults(under: "/paid", olderThan: .zero) == 1)
            #expect(try await once.client.children("/paid") == [])
        }
    }
}
