import Foundation
import ZooKeeper
import ZooKeeperLocks

extension KitContender {
    private struct WrongResult: Error {}

    /// Times calls to a result store, each for a new key.
    static func storeResults(_ request: Request, _ client: ZooKeeperClient) async throws -> Duration {
        let store = try client.resultStore(request.path, timeToLive: .seconds(86_400))
        let tasks: Int = request.tasks ?? 1
        return try await ContinuousClock().measure {
            try await withThrowingDiscardingTaskGroup { group in
                for task in 0..<tasks {
                    group.addTask { @Sendable in
                        for number in stride(from: task, to: request.count, by: tasks) {
                            let value = try await store.runOnce("key-\(number)").value { _ in [1] }
                            guard value == [1] else { throw WrongResult() }
                        }
                    }
                }
            }
        }
    }

    /// Times the delay from a period's start until a set's last job runs. An earlier period creates their records.
    static func startJobSet(_ request: Request, _ client: ZooKeeperClient) async throws -> Duration {
        let pause: Double = 0.5 + Double(request.count) / 1000
        // The first period takes longer than a later one, and must have ended before that begins.
        let dates: [Date] = [Date() + pause, Date() + 4 * pause]
        let schedule = JobSchedule.dates { _ in dates }
        let set = try client.jobSet(request.path)
        try set.setSchedules(Dictionary(uniqueKeysWithValues: (0..<request.count).map { ("job-\($0)", schedule) }))
        let (delays, recorder) = AsyncStream.makeStream(of: Double.self)
        return try await withThrowingTaskGroup { group in
            group.addTask {
                defer { recorder.finish() }
                try await set.run { _, time, _ in
                    if time > dates[0] + pause / 2 { recorder.yield(Date().timeIntervalSince(time)) }
                }
            }
            defer { group.cancelAll() }
            guard let last = await delays.dropFirst(request.count - 1).first(where: { _ in true }) else {
                throw WrongResult()
            }
            return .seconds(last)
        }
    }

    /// Times how long a fourth instance needs to get its share. The count of the request is that share.
    static func joinShardGroup(_ request: Request, _ configuration: ZooKeeperClient.Configuration) async throws
        -> Duration
    {
        let instanceCount: Int = 4
        let shardCount: Int = instanceCount * request.count
        let (changes, recorder) = AsyncStream.makeStream(of: (instance: Int, change: Int).self)
        return try await withThrowingTaskGroup { group in
            defer { group.cancelAll() }
            var iterator = changes.makeAsyncIterator()
            var shares: [Int] = []
            var start = ContinuousClock.now
            for instance in 0..<instanceCount {
                shares.append(0)
                start = .now
                group.addTask {
                    defer { recorder.finish() }
                    try await ZooKeeperClient.with(configuration) { client in
                        try await client.shards(request.path, count: shardCount).run { _, _ in
                            recorder.yield((instance, 1))
                            defer { recorder.yield((instance, -1)) }
                            try await Task.sleep(for: .seconds(3600))
                        }
                    }
                }
                while shares.reduce(0, +) != shardCount || shares.contains(where: { $0 < shardCount / shares.count }) {
                    guard let event = await iterator.next() else { throw WrongResult() }
                    shares[event.instance] += event.change
                }
            }
            return .now - start
        }
    }
}
