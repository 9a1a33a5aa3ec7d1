import ZooKeeper
import ZooKeeperLocks

/// A price list that one process downloads and all processes share for five minutes.
struct PriceCache {
    private let once: RunOnce

    init(_ client: ZooKeeperClient) throws {
        var options = RunOnce.Options()
        options.timeToLive = .seconds(300)
        once = try client.runOnce("/cache/prices", options: options)
    }

    func prices(download: () async throws -> [String: Int]) async throws -> [String: Int] {
        do {
            return try await once.value(as: [String: Int].self) { _ in try await download() }
        } catch is RunOnce.ResultNotStored {
            // An earlier download could not be stored. Unlike a payment, it is safe to repeat.
            try await once.invalidate()
            return try await once.value(as: [String: Int].self) { _ in try await download() }
        }
    }

    func refresh() async throws {
        try await once.invalidate()
    }
}
