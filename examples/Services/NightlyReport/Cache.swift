import Foundation
import GRDB
import ExampleSupport
import Synchronization
import ZooKeeper
import ZooKeeperLocks

/// A heavily read value that is valid for one second and takes 0.3 s to compute.
final class Cache: Sendable {
    private let result: RunOnce
    private let database: DatabasePool
    private let instance: Int
    private let usesLock: Bool
    private let servesStale: Bool
    /// The last value that this instance saw, which can be served stale, and the refresh that is in progress.
    private let last = Mutex<(text: String?, refresh: Task<Void, Never>?)>((nil, nil))

    static let timeToLive = Duration.seconds(1)

    init(_ client: ZooKeeperClient, _ database: DatabasePool, _ assignment: InstanceAssignment, servesStale: Bool)
        throws
    {
        var options = RunOnce.Options()
        options.timeToLive = Self.timeToLive
        result = try client.runOnce("/nightly-report/cache", options: options)
        self.database = database
        instance = assignment.number
        usesLock = assignment.usesLock
        self.servesStale = servesStale
    }

    /// Runs readers that request the value in a loop, and sends their statistics to the parent process.
    func serve(readers: Int, for duration: Duration) async throws {
        let end = ContinuousClock.now + duration
        let (answers, slowest) = try await withThrowingTaskGroup(of: (Int, Duration).self) { group in
            for _ in 0..<readers {
                group.addTask {
                    var answers = 0
                    var slowest = Duration.zero
                    while ContinuousClock.now < end {
                        let start = ContinuousClock.now
                        _ = try await self.value()
                        answers += 1
                        slowest = max(slowest, .now - start)
                        try await Task.sleep(for: .milliseconds(20))
                    }
                    return (answers, slowest)
                }
            }
            return try await group.reduce((0, .zero)) { ($0.0 + $1.0, max($0.1, $1.1)) }
        }
        // Closing the client would cancel the refresh, and the next instance would have to repeat it.
        await last.withLock { $0.refresh }?.value
        try sendToParent(Message.served(answers: answers, slowest: slowest / .seconds(1)))
    }

    private func value() async throws -> String {
        guard usesLock else { return try await valueWithoutLock() }
        guard servesStale else { return try await renewed() }
        if let bytes = try await result.current() {
            let text = String(decoding: bytes, as: UTF8.self)
            last.withLock { $0.text = text }
            return text
        }
        guard let stale = last.withLock({ $0.text }) else { return try await renewed() }
        last.withLock { if $0.refresh == nil { $0.refresh = Task { await refresh() } } }
        return stale
    }

    private func refresh() async {
        // After a failure, the next reader starts another refresh.
        _ = try? await renewed()
        last.withLock { $0.refresh = nil }
    }

    /// Returns the current value, which this or another instance computes if necessary.
    private func renewed() async throws -> String {
        let bytes = try await result.value(timeout: .seconds(30)) { _ in Array(try await self.compute().utf8) }
        let text = String(decoding: bytes, as: UTF8.self)
        last.withLock { $0.text = text }
        return text
    }

    /// The naive approach, in which every reader that finds the value expired recomputes it.
    private func valueWithoutLock() async throws -> String {
        let now = Date().timeIntervalSince1970
        let cached = try await database.read {
            try String.fetchOne($0, sql: "SELECT text FROM cached WHERE until > ?", arguments: [now])
        }
        if let cached { return cached }
        let text = try await compute()
        let until = Date().timeIntervalSince1970 + Self.timeToLive / .seconds(1)
        try await database.write {
            try $0.execute(sql: "DELETE FROM cached")
            try $0.execute(sql: "INSERT INTO cached VALUES (?, ?)", arguments: [text, until])
        }
        return text
    }

    private func compute() async throws -> String {
        try await Bookings(database: database).report(by: instance, taking: .milliseconds(300))
    }
}
