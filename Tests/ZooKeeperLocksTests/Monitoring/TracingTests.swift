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

    private struct Wrapper: Lockable {
        let lock: DistributedLock
        func acquireLease(timeout: Duration?) async throws -> Lease { try await lock.acquire(timeout: timeout) }
    }

    @Test func unavailableLockableIsNotAnErrorButATimeoutInItsBodyIs() async throws {
        let tracer = InMemoryTracer()
        try await MemoryEnsemble().with { client in
            let (lock, shared) = (try client.lock("/lock"), try client.readWriteLock("/lock"))
            let semaphore = try client.semaphore("/permits", permits: 1)
            let held = [try await lock.acquire(), try await semaphore.acquire()]
            let busy: [any Lockable] = [
                lock, shared.readLock, shared.writeLock, semaphore, try client.multiLock(["/lock"]),
                Wrapper(lock: lock),
            ]
            try await withTracer(tracer) {
                for lock in busy {
                    let results = [
                        try await lock.withLockIfAvailable { _ in 1 },
                        try await lock.withLockIfAvailable(timeout: .milliseconds(1)) { _ in 1 },
                    ]
                    #expect(results == [nil, nil])
                }
                #expect(tracer.finishedSpans.map { $0.status?.code == .error } == Array(repeating: false, count: 12))
                _ = try await Wrapper(lock: client.lock("/free")).withLockIfAvailable { _ in
                    _ = try? await lock.acquire(timeout: .zero)
                }
            }
            for lease in held { await lease.release() }
        }
        #expect(tracer.finishedSpans.count { $0.status?.code == .error } == 1)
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
