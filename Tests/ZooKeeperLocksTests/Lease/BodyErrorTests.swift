import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// Stands for a database driver, which reports a cancellation with an error of its own.
struct RolledBack: Error {
    /// Runs a transaction that lasts until it is cancelled.
    static func transaction(started: () async throws -> Void) async throws {
        do {
            try await started()
            try await Task.sleep(for: .seconds(3600))
        } catch {
            throw RolledBack()
        }
    }
}

extension ZooKeeperClient.BehaviorVersion {
    var configuration: ZooKeeperClient.Configuration {
        var configuration = MemoryEnsemble.testConfiguration
        configuration.behaviorVersion = self
        return configuration
    }
}

/// What the caller of a method with a body gets after a loss or a cancellation, in each behaviour version.
@Suite(.lightweight) struct BodyErrorTests {
    static let versions = [ZooKeeperClient.BehaviorVersion.v1, .v2]

    @Test(arguments: HoldingRecipe.allCases, versions)
    func lossReplacesTheBodysErrorOnlyInVersion2(recipe: HoldingRecipe, version: ZooKeeperClient.BehaviorVersion)
        async throws
    {
        let (ensemble, lines) = (MemoryEnsemble(), Recorder<String>())
        try await ensemble.with(version.configuration.logging(to: lines)) { client in
            let error = await #expect(throws: (any Error).self) {
                try await recipe.run(on: client) { _ in
                    try await RolledBack.transaction { try await ensemble.expireSession(of: client) }
                }
            }
            guard version == .v2 else { return #expect(error is RolledBack) }
            #expect((error as? LockError)?.category == .lost)
            let line = try await lines.line(containing: "after its lock was lost")
            #expect(line.contains("RolledBack"))
        }
    }

    @Test func lossOfABatchReplacesTheBodysError() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with(ZooKeeperClient.BehaviorVersion.v2.configuration) { client in
            let error = await #expect(throws: LockError.self) {
                try await client.batchClaim("/rows").withBatch(of: ["a"], upTo: 1) { _ in
                    try await RolledBack.transaction { try await ensemble.expireSession(of: client) }
                }
            }
            #expect(error?.category == .lost)
        }
    }

    @Test(arguments: HoldingRecipe.allCases)
    func bodysErrorIsPassedOnWithoutALossOrCancellation(recipe: HoldingRecipe) async throws {
        try await MemoryEnsemble().with(ZooKeeperClient.BehaviorVersion.v2.configuration) { client in
            _ = await #expect(throws: RolledBack.self) { try await recipe.run(on: client) { _ in throw RolledBack() } }
        }
    }

    @Test(arguments: HoldingRecipe.allCases, versions)
    func cancelledWaiterAndHolderThrowCancellationErrorOnlyInVersion2(
        recipe: HoldingRecipe, version: ZooKeeperClient.BehaviorVersion
    ) async throws {
        try await MemoryEnsemble().with(version.configuration) { client in
            let isHeld = Promise<Void>()
            let holder = Task {
                try await recipe.run(on: client) { _ in try await RolledBack.transaction { isHeld.resolve(()) } }
            }
            await isHeld.value()
            let waiter = Task { try await recipe.run(on: client) { _ in } }
            try await recipe.waitForOneWaiter(on: client)
            waiter.cancel()
            let waitError = await #expect(throws: (any Error).self) { try await waiter.value }
            #expect(version == .v2 ? waitError is CancellationError : (waitError as? LockError)?.category == .cancelled)
            holder.cancel()
            let bodyError = await #expect(throws: (any Error).self) { try await holder.value }
            #expect(version == .v2 ? bodyError is CancellationError : bodyError is RolledBack)
        }
    }

    @Test func cancellationDoesNotHideTheLossOfANestedLock() async throws {
        try await MemoryEnsemble().with(ZooKeeperClient.BehaviorVersion.v2.configuration) { client in
            let (isHeld, loss) = (Promise<Void>(), LockError.lost(.root, .nodeDeleted, token: .init(rawValue: 1)))
            let holder = Task {
                try await client.lock("/outer").withLock { _ in
                    try? await RolledBack.transaction { isHeld.resolve(()) }
                    throw loss
                }
            }
            await isHeld.value()
            holder.cancel()
            await #expect(throws: loss) { try await holder.value }
        }
    }

    @Test func everyOtherUntypedMethodThrowsCancellationError() async throws {
        let configuration = ZooKeeperClient.BehaviorVersion.v2.configuration
        let ensemble = MemoryEnsemble()
        try await ensemble.with(configuration) { client in
            // No call can complete before it notices the cancellation.
            try await ensemble.disconnect(client)
            var calls: [@Sendable () async throws -> Void] = OptionalRecipe.allCases.filter { $0 != .wrapper }.map {
                recipe in { _ = try await recipe.run(on: client, timeout: .seconds(600)) }
            }
            calls.append { try await client.keyedLock("/keys").withLock("a") { _ in } }
            calls.append { try await client.batchClaim("/rows").withBatch(of: ["a"], upTo: 1) { _ in } }
            calls.append { _ = try await client.lock("/lock").acquireLease(timeout: nil) }
            calls.append { _ = try await (client.lock("/lock") as any Lockable).acquireLease(timeout: nil) }
            calls.append { _ = try await client.update("/counter") { _ in [] } }
            for call in calls {
                let task = Task { try await call() }
                task.cancel()
                await #expect(throws: CancellationError.self) { try await task.value }
            }
        }
    }
}
