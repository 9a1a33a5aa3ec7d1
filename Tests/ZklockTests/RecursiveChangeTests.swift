import TestSupport
import Testing
import _ZooKeeperMutex

@testable import ZooKeeper
@testable import ZooKeeperTestKit
@testable import zklock

@Suite struct RecursiveChangeTests {
    /// Stops answering listings once the change has been recorded.
    private final class StallingTransport: Transport {
        private let inner: MemoryTransport
        private let isRecorded = Locked(false)

        init(_ runtime: MemoryRuntime) { inner = MemoryTransport(runtime, root: .root) }

        func open(timeout: Duration, for session: Session) throws(ZooKeeperError) {
            try inner.open(timeout: timeout, for: session)
        }

        func submit(_ request: Request, _ id: RequestID) -> TransportError? {
            if case .create(let path, _, _, _) = request, path.name == "%permits" { isRecorded.withLock { $0 = true } }
            if case .children = request, isRecorded.withLock({ $0 }) { return nil }
            return inner.submit(request, id)
        }

        func close() { inner.close() }
    }

    @Test func timeoutInTheSearchForNewSemaphoresIsReported() async throws {
        var model = EnsembleModel.Configuration()
        model.tick = 30_000
        let runtime = MemoryRuntime(model)
        let client = try await ZooKeeperClient.connect(MemoryEnsemble.testConfiguration) {
            StallingTransport(runtime)
        }
        // On a slow machine, a short timeout can expire in the first search, before anything is recorded.
        for seconds in [1, 4, 16, 64] where try await client.exists("/t/%permits") == nil {
            let change = try RecursiveChange(
                path: NodePath("/t"), permits: 3, previous: 7, timeout: .seconds(seconds), client: client)
            #expect(try await change.run(isDryRun: false) == .notObtained)
        }
        #expect(try await client.exists("/t/%permits") != nil)
        await client.close()
    }
}
