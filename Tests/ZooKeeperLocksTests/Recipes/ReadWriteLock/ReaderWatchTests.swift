import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

@Suite(.lightweight) struct ReaderWatchTests {
    /// Watches on all of these readers would exceed the session's limit.
    @Test func writersBehindManyReadersLeaveRoomForEssentialWatches() async throws {
        let ensemble = MemoryEnsemble()
        var readers: [ZooKeeperClient] = []
        for _ in 0..<2 { readers.append(try await ensemble.connect()) }
        try await ensemble.with { [readers] client in
            let paths = (0..<40).map { "/" + String(repeating: "a", count: 900) + "/\($0)" }
            var leases: [Lease] = []
            var writers: [Task<Void, any Error>] = []
            for (index, path) in paths.enumerated() {
                for _ in 0..<30 { leases.append(try await readers[index % 2].readWriteLock(path).readLock.acquire()) }
                let (positions, feed) = AsyncStream.makeStream(of: QueuePosition.self)
                let lock = try client.readWriteLock(path).writeLock
                writers.append(Task { try await lock.acquire(onPosition: { feed.yield($0) }).release() })
                for await _ in positions.prefix(1) {}
            }
            _ = try await client.exists(.root)
            #expect(try #require(client.currentSession).watchBytes < Session.watchBudget / 2)
            for lease in leases.reversed() { await lease.release() }
            for writer in writers { try await writer.value }
        }
        for reader in readers { await reader.close() }
    }
}
