import Logging
import ZooKeeper
import ZooKeeperFaultKit

/// Measures whether one server commits promptly, by writing through the same proxy as the workers.
struct Witness: Sendable {
    /// The time between two writes.
    static let interval = Duration.milliseconds(50)

    let proxy: FaultProxy
    /// The workers' configuration.
    let configuration: ZooKeeperClient.Configuration
    let start: ContinuousClock.Instant

    /// Writes until `end`.
    ///
    /// - Returns: Each period from when a write was due until one succeeded, unless it was shorter than 1/100 of the
    ///   session timeout. That includes any time in which this process, and therefore the proxy, did not run.
    func delays(until end: ContinuousClock.Instant) async throws -> [Range<Duration>] {
        var write = Transaction()
        write.check(.root)
        var delays = [Range<Duration>]()
        var due = Duration.zero
        func endPeriod() {
            let now = ContinuousClock.now - start
            if now - due >= configuration.sessionTimeout / 100 { delays.append(due..<now) }
            due = now + Self.interval
        }
        try await withThrowingDiscardingTaskGroup { closing in
            while .now < end {
                // A new client follows a change of address, and its reconnection has no backoff.
                let client = try makeClient()
                while .now < end, (try? await client.commit(write)) != nil {
                    endPeriod()
                    try? await Task.sleep(for: Self.interval)
                }
                closing.addTask { await client.close() }
                try await Task.sleep(for: Self.interval)
            }
        }
        endPeriod()
        return delays
    }

    private func makeClient() throws -> ZooKeeperClient {
        var configuration = configuration
        configuration.servers = proxy.connectString
        configuration.requestTimeout = configuration.sessionTimeout / 8
        configuration.logger.logLevel = .critical
        return try ZooKeeperClient(configuration)
    }
}
