import TestSupport
import Testing
import ZooKeeperTestKit
import _ZooKeeperMutex

@testable import ZooKeeper
@testable import ZooKeeperLocks

/// Nothing is sent for a call that has ended, except to clean up.
@Suite(.lightweight) struct EndedCallTests {
    @Test(arguments: OptionalRecipe.allCases)
    func callThatEndsWithoutAConnectionCreatesNoZnode(recipe: OptionalRecipe) async throws {
        let (ensemble, entries) = (InterceptedEnsemble(), Counter())
        try await ensemble.with { client, interceptor in
            await ensemble.disconnect(client)
            interceptor.resume(counting: entries)
            #expect((try? await recipe.run(on: client, timeout: .milliseconds(20))) == nil)
            await ensemble.reconnect(client)
            try await client.checkReadiness(timeout: .seconds(600))
            #expect(entries.value == 0)
            #expect(try await recipe.run(on: client, timeout: .seconds(600)) == true)
        }
    }

    @Test func callsWithoutAConnectionStayInTheClientAndKeepTheirOrder() async throws {
        let (ensemble, order) = (InterceptedEnsemble(), Recorder<Int>())
        try await ensemble.with { client, _ in
            let (lock, session) = (try client.lock("/lock"), try #require(client.currentSession))
            try await client.create(lock.path)
            await ensemble.disconnect(client)
            try await withThrowingDiscardingTaskGroup { group in
                for number in 1...10 {
                    group.addTask { try await lock.withLock { _ in _ = order.append(number) } }
                    try await waitUntil { session.services.admission.state.withLock { $0.queue.calls.count } == number }
                }
                #expect(session.services.queuedCallCount == 10)
                await ensemble.reconnect(client)
            }
            #expect(order.all == Array(1...10))
        }
    }

    /// Four entries are in flight, and the others wait for their group.
    @Test(arguments: [false, true]) func groupOmitsTheEntriesOfEndedCalls(isParked: Bool) async throws {
        let (ensemble, entries) = (InterceptedEnsemble(), Counter())
        try await ensemble.with { client, interceptor in
            let (keys, session) = (try client.keyedLock("/keys"), try #require(client.currentSession))
            try await client.create("/keys")
            interceptor.setRule { _ in .pause }
            var calls: [Task<Void, any Error>] = []
            for key in 1...10 {
                calls.append(Task { try await keys.withLock("\(key)") { _ in } })
                try await waitUntil {
                    session.core.withLock { $0.shutdownDelayCount } == key && interceptor.held.count >= min(key, 4)
                }
            }
            if isParked {
                await ensemble.disconnect(client)
                interceptor.resume()
                try await waitUntil { session.core.withLock { $0.parked.contains { $0.request.entryCount > 1 } } }
            }
            for call in calls.dropLast() { call.cancel() }
            for call in calls.dropLast() { _ = await call.result }
            interceptor.resume(counting: entries)
            if isParked { await ensemble.reconnect(client) }
            try await calls.last?.value
            #expect(entries.value == 1)
        }
    }

    @Test func verificationOfAnEndedCallIsNotSent() async throws {
        final class Ended: RequestOwner { let hasEnded = true }
        try await InterceptedEnsemble().with { client, interceptor in
            let session = try #require(client.currentSession)
            let deadline = RequestDeadline.firm(after: .seconds(600))
            interceptor.setRule { _ in .pause }
            session.services.verifications.verify(
                [try NodePath("/ended")], in: session, deadline: deadline, owner: Ended()
            ) { _ in }
            session.services.verifications.verify([.root], in: session, deadline: deadline) { _ in }
            #expect(interceptor.held.flatMap(\.operations) == [.check(.root, version: nil)])
            interceptor.resume()
        }
    }

    @Test func endedCallsMakeNoRoomForMoreEntriesToASilentServer() async throws {
        try await InterceptedEnsemble().with { client, interceptor in
            interceptor.setRule { _ in .pause }
            let window = Int(EntryWindow.initialSize)
            try await withThrowingDiscardingTaskGroup { group in
                for number in 0..<window { group.addTask { _ = try? await client.lock("/\(number)").acquire() } }
                try await waitUntil { interceptor.held.count { $0.entryCount > 0 } == window }
                group.cancelAll()
            }
            await #expect(throws: LockError.self) { try await client.lock("/late").acquire(timeout: .milliseconds(50)) }
            #expect(interceptor.held.count { $0.entryCount > 0 } == window)
            interceptor.resume()
            try await client.lock("/0").withLock { _ in }
        }
    }
}

extension InterceptedEnsemble.Interceptor {
    /// Ends any pause, and counts the znodes of later entries.
    fileprivate func resume(counting entries: Counter) {
        resume { request in
            entries.add(request.entryCount)
            return .forward
        }
    }
}
