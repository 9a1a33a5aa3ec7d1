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
    /// The last value that this instance saw, which can be served stale, and whether a refresh is in progress.
    private let last = Mutex<(text: String?, isRenewing: Bool)>((nil, false))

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
                    var (answers, slowest) = (0, Duration.zero)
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
        let (stale, renews) = last.withLock { last in
            let renews = last.text != nil && !last.isRenewing
            if renews { last.isRenewing = true }
            return (last.text, renews)
        }
        guard let stale else { return try await renewed() }
        if renews {
            Task {
                defer { last.withLock { $0.isRenewing = false } }
                _ = try await renewed()
            }
        }
        return stale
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
