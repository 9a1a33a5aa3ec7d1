import Logging
import TestSupport
import Testing
import ZooKeeperTestKit
import _ZooKeeperMutex

@testable import ZooKeeper
@testable import ZooKeeperLocks

/// A lost holder is stopped even if reading its logger's level blocks.
@Suite(.lightweight) struct StuckLoggerTests {
    /// Blocks every reader of its level until the body has been cancelled.
    private struct Handler: LogHandler {
        let isStuck = Promise<Void>()
        let isCancelled = Promise<Void>()
        let hasTimedOut = Promise<Void>()
        var metadata = Logger.Metadata()

        var logLevel: Logger.Level {
            get {
                let limit = ContinuousClock.now + .seconds(30)
                while isStuck.current != nil, isCancelled.current == nil, hasTimedOut.current == nil {
                    Latch().wait(atMost: .milliseconds(1))
                    if .now > limit { hasTimedOut.resolve(()) }
                }
                return .critical
            }
            set {}
        }

        subscript(metadataKey key: String) -> Logger.Metadata.Value? {
            get { metadata[key] }
            set { metadata[key] = newValue }
        }

        func log(event: LogEvent) {}
    }

    private let handler = Handler()

    private func work(on resource: some HeldResource, node: NodePath, until reason: LossReason) async throws {
        try await withTaskCancellationHandler {
            handler.isStuck.resolve(())
            if reason == .nodeDeleted {
                try await resource.client.delete(node)
                // A batch notices the deletion only with a heartbeat.
                let session = try #require(resource.client.currentSession)
                session.core.withLock { core in
                    core.lease.lastHeartbeat = nil
                    core.lease.clock.connected(timeout: core.timeout)
                    session.scheduleRenewal(&core)
                }
            } else {
                DetachedThread.start("test") { resource.endEarly(reason) }
            }
            await handler.isCancelled.value()
        } onCancel: {
            handler.isCancelled.resolve(())
        }
    }

    /// - Parameter recipe: `nil` for a batch.
    @Test(arguments: [nil, .lock, .turn, .election] as [HoldingRecipe?], [LossReason.nodeDeleted, .heldTooLong])
    func bodyIsCancelledWhileTheLoggerIsStuck(recipe: HoldingRecipe?, reason: LossReason) async throws {
        var configuration = MemoryEnsemble.testConfiguration
        configuration.logger = Logger(label: "stuck") { _ in handler }
        let client = try await MemoryEnsemble().connect(configuration)
        if let recipe {
            try? await recipe.run(on: client) { try await work(on: $0.holder, node: $0.node, until: reason) }
        } else {
            try? await client.batchClaim("/rows").withBatch(of: ["a"], upTo: 1) {
                try await work(on: $0, node: $0.claimed[0].paths.receipt, until: reason)
            }
        }
        #expect(handler.isCancelled.current != nil)
        #expect(handler.hasTimedOut.current == nil)
        await client.close()
    }
}
