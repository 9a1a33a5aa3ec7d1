import TestSupport
import Testing
import ZooKeeper
import ZooKeeperFaultKit
import ZooKeeperLocks
import ZooKeeperTestKit

extension FaultTests {
    /// Counts the bytes that clients receive while a long queue empties.
    @Suite(.startsServers, .serialized) struct QueueGrowth {
        enum Queue: CaseIterable {
            case readersAndWriters, writers, permits, weightedPermits

            /// The first contender blocks all others.
            fileprivate func acquire(
                _ number: Int, _ client: ZooKeeperClient, _ onPosition: @escaping @Sendable () -> Void
            )
                async throws -> Lease
            {
                let lock = try client.readWriteLock("/queue")
                let semaphore = try client.semaphore("/queue", permits: 5)
                return switch self {
                case .readersAndWriters where !number.isMultiple(of: 3):
                    try await lock.readLock.acquire(onPosition: { _ in onPosition() })
                case .readersAndWriters, .writers: try await lock.writeLock.acquire(onPosition: { _ in onPosition() })
                case .permits:
                    try await semaphore.acquire(permits: number == 0 ? 5 : 1, onPosition: { _ in onPosition() })
                case .weightedPermits:
                    try await semaphore.acquire(permits: 5 - number % 5, onPosition: { _ in onPosition() })
                }
            }
        }

        /// One listing of this queue has 60 kB on average.
        @Test(arguments: Queue.allCases) func handoversOfALongQueueDoNotListIt(queue: Queue) async throws {
            let waiterCount = 1000
            try await TestServer.withLongSessions { server, configuration in
                try await FaultProxy.with(to: server) { proxy in
                    var clients: [ZooKeeperClient] = []
                    for _ in 0..<3 {
                        clients.append(try await .connect(configuration.with(servers: proxy.connectString)))
                    }
                    let head = try await queue.acquire(0, clients[0]) {}
                    let (positions, feed) = AsyncStream.makeStream(of: Int.self)
                    let waiters = (1...waiterCount).map { [clients] number in
                        Task { try await queue.acquire(number, clients[number % 3]) { feed.yield(number) }.release() }
                    }
                    var queued: Set<Int> = []
                    for await number in positions where queued.insert(number).inserted {
                        if queued.count == waiterCount { break }
                    }
                    // A waiter for permits then sets its watch, and lists the queue again behind the listing in flight.
                    for client in clients + clients + clients + clients { _ = try await client.exists(.root) }

                    let before = proxy.counters.bytesToClient
                    await head.release()
                    for waiter in waiters { try await waiter.value }
                    let bytesPerWaiter = (proxy.counters.bytesToClient - before) / waiterCount
                    print("\(queue): \(bytesPerWaiter) bytes for each waiter")
                    #expect(bytesPerWaiter < 6000)
                    for client in clients { await client.close() }
                }
            }
        }
    }
}
