import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks

/// One way to write to the servers, and the znodes that it may leave there.
struct Footprint: Sendable {
    enum Outcome: CaseIterable { case success, error, timeout, loss }

    var name: String
    var outcomes = Outcome.allCases
    /// The znodes that remain, relative to the path. The path itself is `""`.
    var records: [String] = []
    /// Replaces `records` after an error or a loss.
    var recordsOfFailure: [String]?
    /// The key paths that a lost session may leave until a sweep.
    var keys: [String] = []
    /// Whether a lost session may leave a start record, after whose removal nothing must remain.
    var startsResult: Bool { name == "result" || name == "result with a fingerprint" }
    var run: @Sendable (Use) async throws -> Void

    static var all: [Footprint] { recipes + changes + commands }

    private static let path = FootprintTests.path
    private static let keeper = "/_keep-lock-2147483647"
    private static let jobRecords = ["/schedule", "/schedule-control", "/schedule-history"]

    private static let recipes: [Footprint] = [
        recipe("lock") { client, acl, timeout, body in
            try await client.lock(path, options: .init(acl: acl)).withLock(timeout: timeout) { _ in try await body() }
        },
        recipe("turns") { client, acl, timeout, body in
            let lock = try client.lock(path, options: .init(acl: acl, fairness: .perProcess(maxConsecutive: 2)))
            try await lock.withLock(timeout: timeout) { _ in try await body() }
        },
        recipe("read-write lock") { client, acl, timeout, body in
            try await client.readWriteLock(path, options: .init(acl: acl)).writeLock.withLock(timeout: timeout) {
                try await $0.downgrade()
                try await body()
            }
        },
        recipe("semaphore") { client, acl, timeout, body in
            let semaphore = try client.semaphore(path, permits: 1, options: .init(acl: acl))
            try await semaphore.withPermits(timeout: timeout) { _ in try await body() }
        },
        recipe("reduced semaphore", records: ["/reserve", keeper]) { client, acl, timeout, body in
            if try await client.exists(path) == nil { try await client.changePermits(of: path, to: 2, acl: acl) }
            let new = try client.semaphore(path, permits: 1, replacing: 2, options: .init(acl: acl))
            try await new.withPermits(timeout: timeout) { _ in try await body() }
        },
        recipe("multi-lock") { client, acl, timeout, body in
            let locks = try client.multiLock([path + "/a", path + "/b"], options: .init(acl: acl))
            try await locks.withLocks(timeout: timeout) { _ in try await body() }
        },
        recipe("key", records: [""], keys: ["/a"]) { client, acl, timeout, body in
            let keys = try client.keyedLock(path, options: .init(acl: acl))
            try await keys.withLock("a", timeout: timeout) { _ in try await body() }
        },
        recipe("keys", records: [""], keys: ["/a", "/b"]) { client, acl, timeout, body in
            let keys = try client.keyedLock(path, options: .init(acl: acl))
            try await keys.withLocks(["a", "b"], timeout: timeout) { _ in try await body() }
        },
        recipe("stripes") { client, acl, timeout, body in
            let stripes = try client.stripedLock(path, stripes: 4, options: .init(acl: acl))
            try await stripes.withLocks(["a", "b"], timeout: timeout) { _ in try await body() }
        },
        recipe("election") { client, acl, timeout, body in
            let election = try client.election(path, options: .init(acl: acl))
            try await election.withLeadership(timeout: timeout) { _ in try await body() }
        },
        recipe("result", records: ["/1", "/1/result"], recordsOfFailure: []) {
            client, acl, timeout, body in
            if timeout == nil { try await client.removeRunOnceResults(under: path, olderThan: .zero) }
            try await client.runOnce(path + "/1", options: .init(acl: acl)).run(timeout: timeout) { _ in
                try await body()
            }
        },
        recipe("result with a fingerprint", records: ["/1", "/1/result"]) { client, acl, timeout, body in
            if timeout == nil { try await client.removeRunOnceResults(under: path, olderThan: .zero) }
            var options = RunOnce.Options(acl: acl)
            options.fingerprint = "request"
            try await client.runOnce(path + "/1", options: options).run(timeout: timeout) { _ in try await body() }
        },
        recipe("batch", recordsOfFailure: ["/attempts", "/attempts/a"]) {
            client, acl, timeout, body in
            try await client.batchClaim(path, options: .init(acl: acl)).withBatch(of: ["a"], upTo: 1, timeout: timeout)
            {
                if !$0.isEmpty { try await body() }
            }
        },
        recipe("job", outcomes: [.success, .error, .loss], records: jobRecords) { client, acl, _, body in
            if try await client.exists(path) != nil { try await client.jobControl(path).remove() }
            let ended = Promise<(any Error)?>()
            let job = try client.schedule(path, every: .seconds(1), options: .init(acl: acl))
            async let running: Void = job.run { _, _ in
                guard ended.current == nil else { return }
                do { try await body() } catch { ended.resolve(error) }
                if !ended.resolve(nil) { throw CancellationError() }
            }
            let error = await ended.value()
            await client.shutDown()
            try await running
            if let error { throw error }
        },
    ]

    private static let changes: [Footprint] = [
        change("changePermits", records: [keeper]) {
            try await $0.changePermits(of: path, to: .random(in: 1...9), acl: $1)
        },
        change("changeStripes", records: [keeper]) {
            try await $0.changeStripes(of: path, to: .random(in: 1...9), acl: $1)
        },
        change("invalidate", records: ["/result"]) { client, acl in
            let once = try client.runOnce(path, options: .init(acl: acl))
            try await once.run { _ in }
            try await once.invalidate()
        },
        change("removeRunOnceResults", records: []) { client, acl in
            try await client.runOnce(path + "/1", options: .init(acl: acl)).run { _ in }
            try await waitUntil { try await client.removeRunOnceResults(under: path, olderThan: .zero) == 1 }
        },
        change("job set", records: ["/key"] + jobRecords.map { "/key" + $0 }) { client, acl in
            let set = try client.jobSet(path, options: .init(acl: acl))
            try set.setSchedules(["key": .every(.seconds(1))])
            let hasRun = Promise<Void>()
            let instance = Task { try await set.run { _, _, _ in hasRun.resolve(()) } }
            await hasRun.value()
            instance.cancel()
            try await instance.value
        },
        change("shards", records: []) { client, acl in
            let starts = Counter()
            let instance = Task {
                var shards = try client.shards(path, count: 3, options: .init(acl: acl))
                shards.cleanupLimit = .seconds(600)
                try await shards.run { _, _ in
                    starts.add()
                    _ = await Promise<Void>().valueUnlessCancelled()
                }
            }
            try await waitUntil { starts.value == 3 }
            instance.cancel()
            try await instance.value
        },
        change("resultStore", records: []) { client, acl in
            try await client.resultStore(path, timeToLive: .milliseconds(1)).runOnce("1", options: .init(acl: acl)).run
            { _ in }
            try await waitUntil { (try? await client.children(path))?.isEmpty != false }
        },
        change("forget", records: []) { client, acl in
            let rows = try client.batchClaim(path, options: .init(acl: acl))
            await (try rows.claim(["a", "b/c"], upTo: 2)).release(cleanly: false)
            for item in ["a", "b/c"] { try await rows.forget(item) }
        },
    ]

    private static let commands: [Footprint] = [
        holder("run \(path)"),
        holder("run --shared \(path)", outcomes: [.success, .error, .loss]),
        holder("run --permits 1 \(path)"),
        holder("run --also \(path)/b \(path)/a"),
        holder("run --key a \(path)"),
        holder("elect \(path)", outcomes: [.success, .error]),
        Footprint(name: "zklock run --once-per", outcomes: [.success, .error, .loss], records: jobRecords) {
            _ = try await $0.zklock("job remove \(path)")
            try await $0.hold("run --once-per day \(path)")
        },
        command(["run --once-per day \(path) -- true", "job pause --reason test \(path)"], records: jobRecords),
        command([
            "run --once-per day \(path) -- true", "job stop --reason test \(path)", "job pause --reason test \(path)",
            "job resume \(path)", "job withdraw \(path)", "job remove \(path)",
        ]),
        Footprint(name: "zklock job run", outcomes: [.success], records: jobRecords) { use in
            try await use.withClient { client, acl in
                let job = try client.schedule(path, on: .onRequest, options: .init(acl: acl))
                async let running: Void = job.run { _, _ in try await use.inspect() }
                try await waitUntil { try await client.jobControl(path).status() != nil }
                try await use.check("job run --wait \(path)")
                await client.shutDown()
                try await running
            }
        },
        Footprint(name: "zklock result", outcomes: [.success]) { use in
            try await use.withClient { try await $0.runOnce(path + "/1", options: .init(acl: $1)).run { _ in } }
            try await use.check("result invalidate \(path)/1")
            try await use.inspect()
            try await use.check("result remove --force --older-than 0s \(path)")
        },
        command(["change --permits 2 \(path)"], records: [keeper]),
        command(["change --stripes 2 \(path)"], records: [keeper]),
        command(
            ["change --permits 3 \(path)/a", "change --recursive --permits 2 \(path)"],
            records: ["/a", "/a" + keeper, "/%permits"]),
        command(["doctor \(path)"]),
        command(["bench --duration 100ms --sessions 2 \(path)"]),
        Footprint(name: "zklock create-root", outcomes: [.success], records: [""]) {
            try await $0.check("create-root --servers \($0.configuration.servers)\(path)")
        },
    ]

    private static func recipe(
        _ name: String, outcomes: [Outcome] = Outcome.allCases,
        records: [String] = [], recordsOfFailure: [String]? = nil, keys: [String] = [],
        _ call: @escaping Use.Call
    ) -> Footprint {
        Footprint(name: name, outcomes: outcomes, records: records, recordsOfFailure: recordsOfFailure, keys: keys) {
            try await $0.hold(call)
        }
    }

    private static func change(
        _ name: String, records: [String], _ call: @escaping @Sendable (ZooKeeperClient, [ACL]) async throws -> Void
    ) -> Footprint {
        Footprint(name: name, outcomes: [.success], records: records) { try await $0.withClient(call) }
    }

    private static func holder(_ line: String, outcomes: [Outcome] = Outcome.allCases) -> Footprint {
        Footprint(name: "zklock \(line)", outcomes: outcomes) { try await $0.hold(line) }
    }

    private static func command(_ lines: [String], records: [String] = []) -> Footprint {
        Footprint(name: "zklock \(lines)", outcomes: [.success], records: records) { use in
            for line in lines {
                try await use.check(line)
                try await use.inspect()
            }
        }
    }
}
