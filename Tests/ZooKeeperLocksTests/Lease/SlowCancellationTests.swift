#if canImport(Glibc)
import Glibc
import TestSupport
import Testing
import ZooKeeperLocks
import ZooKeeperTestKit

@testable import ZooKeeper

/// Every kind of holder is cancelled before its lease expires, although other holders' handlers are ahead of it.
@Suite(.runsInOwnProcess, .enabled(if: !Sanitizer.isOn, "a sanitizer needs threads of its own, and starts them slowly"))
struct SlowCancellationTests {
    /// A disconnected client that holds many keys, and then one holder of every kind, one of whose handlers blocks.
    struct Outage {
        static let stopMargin = Duration.seconds(10)

        let holders = LeaseDeadlineTests.Holders(blocksPool: false)
        let ensemble = MemoryEnsemble()
        let client: ZooKeeperClient
        let count: Int

        /// - Parameter handlers: How long the cancellation handler of each key's holder takes.
        init(handlers: [Duration]) async throws {
            var configuration = MemoryEnsemble.testConfiguration
            configuration.stopMargin = Self.stopMargin
            client = try await ensemble.connect(configuration)
            let (keys, started, neverEnds) = (try client.keyedLock("/crowd"), Counter(), Promise<Void>())
            for (key, duration) in handlers.enumerated() {
                _ = Task { [holders] in
                    try await keys.withLock("\(key)") { _ in
                        await withTaskCancellationHandler {
                            started.add()
                            // A task that resumed would block a thread of the cooperative pool during its handler.
                            await neverEnds.value()
                        } onCancel: {
                            holders.stopTimes.append(.now)
                            Latch().wait(atMost: duration)
                        }
                    }
                }
            }
            try await waitUntil { started.value == handlers.count }
            count = try await handlers.count + holders.start(client, ensemble.connect(configuration)).count
            try await ensemble.disconnect(client)
        }

        /// Reaches the lease's deadline, and compares every cancellation with the lease's expiry.
        ///
        /// - Parameter limitedCount: The number of cancellations before which no thread can start.
        func expectTimelyCancellations(limitingThreadsFor limitedCount: Int = 0) async throws {
            await ThreadLimit.fillCooperativePool()
            let result = Promise<Result<ContinuousClock.Instant, any Error>>()
            // This polls on a thread of its own, because Dispatch can need a new thread to resume a task.
            DetachedThread.start("test") { result.resolve(Result { try expireLease(limitedCount) }) }
            let expiry = try await result.value().get()
            let lateCount = count - holders.stopTimes.all.count { $0 < expiry }
            #expect(lateCount == 0, "\(lateCount) of \(count) holders were not cancelled in time")
        }

        private func expireLease(_ limitedCount: Int) throws -> ContinuousClock.Instant {
            if limitedCount > 0 { try ThreadLimit.impose() }
            try client.expireLease(after: Self.stopMargin)
            let expiry = try #require(holders.leases.all.first).validUntil
            while holders.stopTimes.all.count < limitedCount, ContinuousClock.now < expiry { usleep(10_000) }
            try ThreadLimit.lift()
            while holders.stopTimes.all.count < count, ContinuousClock.now < expiry { usleep(10_000) }
            return expiry
        }
    }

    static let blocked = Duration.seconds(600)

    @Test func blockedAndSlowHandlersDelayNoHolderBeyondItsLease() async {
        await #expect(processExitsWith: .success) {
            let kinds: [Duration] = [.zero, .milliseconds(5), .seconds(1)] + Array(repeating: Self.blocked, count: 7)
            try await Outage(handlers: (0..<2000).map { kinds[$0 % kinds.count] }).expectTimelyCancellations()
        }
    }

    @Test func holdersAreCancelledInTimeIfNoThreadCanStart() async {
        await #expect(processExitsWith: .success) {
            let outage = try await Outage(handlers: Array(repeating: .milliseconds(5), count: 100))
            try await outage.expectTimelyCancellations(limitingThreadsFor: outage.count)
        }
    }

    @Test func holdersBehindBlockedHandlersAreCancelledOnceThreadsCanStartAgain() async {
        await #expect(processExitsWith: .success) {
            let outage = try await Outage(handlers: (0..<200).map { $0 % 2 == 0 ? Self.blocked : .seconds(1) })
            try await outage.expectTimelyCancellations(limitingThreadsFor: 5)
        }
    }
}
#endif
