#if DistributedTracingSupport
import InMemoryTracing
import TestSupport
import Testing
import Tracing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

@Suite(.lightweight) struct TracingTests {
    private struct OwnError: Error {}

    @Test func unavailableLockIsAnErrorOnlyIfTheCallThrows() async throws {
        let tracer = InMemoryTracer()
        try await MemoryEnsemble().with { client in
            let (lock, both) = (try client.lock("/lock"), try client.multiLock(["/lock", "/other"]))
            let held = try await lock.acquire()
            try await withTracer(tracer) {
                let unavailable = try await lock.tryAcquire()
                #expect(unavailable == nil)
                #expect(try await lock.tryAcquire(timeout: .milliseconds(1)) == nil)
                #expect(try await lock.withLockIfAvailable { _ in true } == nil)
                #expect(try await both.tryAcquire() == nil)
                #expect(try await client.readWriteLock("/lock").readLock.withLockIfAvailable { _ in true } == nil)
                await #expect(throws: LockError.self) { try await lock.acquire(timeout: .milliseconds(1)) }
            }
            await held.release()
        }
        let spans = tracer.finishedSpans
        #expect(spans.map { $0.status?.code == .error } == [false, false, false, false, false, true])
        #expect(spans.allSatisfy { $0.attributes["zookeeper.lock.outcome"]?.toSpanAttribute() == "timed_out" })
    }

    @Test func waitAndHoldSpansAreChildrenOfTheCallersSpan() async throws {
        let tracer = InMemoryTracer()
        try await withTracer(tracer) {
            try await MemoryEnsemble().with { client in
                let lock = try client.lock("/lock")
                try await withSpan("request") { _ in
                    try await lock.withLock { _ in
                        withSpan("sale") { _ in }
                    }
                }
                await #expect(throws: OwnError.self) { try await lock.withLock { _ in throw OwnError() } }
            }
        }
        let spans = tracer.finishedSpans
        let request = try #require(spans.first { $0.operationName == "request" })
        let wait = try #require(spans.first { $0.operationName == "zookeeper.lock.wait" })
        let hold = try #require(spans.first { $0.operationName == "zookeeper.lock.hold" })
        let sale = try #require(spans.first { $0.operationName == "sale" })
        #expect(wait.parentSpanID == request.spanID && hold.parentSpanID == request.spanID)
        #expect(sale.parentSpanID == hold.spanID)
        #expect(wait.attributes["zookeeper.lock.path"]?.toSpanAttribute() == "/lock")
        #expect(spans.filter { !$0.errors.isEmpty }.map(\.operationName) == ["zookeeper.lock.hold"])
        #expect(spans.count == 6)
    }
}
#endif
