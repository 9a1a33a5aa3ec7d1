import Foundation
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

@Suite(.lightweight) struct ErrorCategoryTests {
    @Test(
        arguments: [
            (.cancelled, .cancelled), (.closed, .shuttingDown), (.requestTimedOut, .unavailable),
            (.notReadOnly, .unavailable), (.throttled, .unavailable), (.tooManyEphemeralNodes, .overloaded),
            (.tooManyWatches, .overloaded), (.invalidPath, .invalidUse), (.notAuthorized, .misconfigured),
            (.authenticationFailed, .misconfigured), (.server(-5), .misconfigured),
        ] as [(ZooKeeperError.Code, LockError.Category)])
    func codeDeterminesTheCategory(code: ZooKeeperError.Code, category: LockError.Category) {
        #expect(LockError.session(ZooKeeperError(code, operation: "acquire")).category == category)
    }

    @Test func mistakesOfTheCallerAreInvalidUse() async throws {
        var configuration = MemoryEnsemble.testConfiguration
        configuration.maximumEphemeralBytes = 1000
        try await MemoryEnsemble().with(configuration) { client in
            let (keys, lock) = (try client.keyedLock("/keys"), try client.lock("/lock"))
            let mistakes: [() async throws -> Void] = [
                { try await keys.withLock("") { _ in } },
                { try await keys.withLocks([]) { _ in } },
                // These can never fit, so a retry is as pointless as with an empty key.
                { try await keys.withLocks((0..<100).map(String.init)) { _ in } },
                { try await lock.withLock { _ in try await lock.withLock { _ in } } },
                { try await lock.withLock { _ in try await lock.withLock(timeout: .seconds(3)) { _ in } } },
                { try await lock.withLock { $0 }.checkHeld() },
                { try await client.semaphore("/permits", permits: 1).withPermits(2) { _ in } },
                { try await client.batchClaim("/rows").withBatch(of: [""], upTo: 1) { _ in } },
            ]
            for (index, mistake) in mistakes.enumerated() {
                let error = await #expect(throws: LockError.self) { try await mistake() }
                #expect(error?.category == .invalidUse, "mistake \(index)")
            }
        }
    }

    @Test func localizedDescriptionIsTheMessage() {
        let cause = ZooKeeperError(.notAuthorized, operation: "create", path: .root, detail: "a detail")
        let errors: [any Error] = [cause, LockError.session(cause), RunOnceError.tooLarge(.root, length: 2, limit: 1)]
        for error in errors { #expect(error.localizedDescription == "\(error)") }
    }
}
