import FoundationEssentials
import Glibc
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks

extension Footprint {
    /// One use of a recipe or a command in a session of its own, which ends with the given outcome.
    struct Use: Sendable {
        /// Runs a body under a recipe's lock, with an ACL and a timeout.
        typealias Call =
            @Sendable (ZooKeeperClient, [ACL], Duration?, @escaping @Sendable () async throws -> Void) async throws ->
            Void

        private struct Failure: Error {}

        let configuration: ZooKeeperClient.Configuration
        let isPrivate: Bool
        let outcome: Outcome
        /// Checks the tree while the call is in progress.
        let inspect: @Sendable () async throws -> Void

        func withClient(_ body: (ZooKeeperClient, [ACL]) async throws -> Void) async throws {
            try await ZooKeeperClient.with(configuration) { try await body($0, [isPrivate ? .creator : .open]) }
        }

        /// For a timeout, a second session makes the call while the first holds the lock.
        func hold(_ call: @escaping Call) async throws {
            let bodyCount = Counter()
            var hasFailed = false
            try await withClient { client, acl in
                do {
                    try await call(client, acl, nil) {
                        bodyCount.add()
                        try await inspect()
                        if outcome == .error { throw Failure() }
                        if outcome == .loss {
                            try? await client.expireSession()
                            try await Task.sleep(for: .seconds(600))
                        }
                        guard outcome == .timeout else { return }
                        try await withClient { other, _ in
                            try? await call(other, acl, .milliseconds(200)) { bodyCount.add() }
                            try await inspect()
                        }
                    }
                } catch {
                    hasFailed = true
                    guard error is Failure || outcome == .loss else { throw error }
                }
            }
            try #require(bodyCount.value == 1 && hasFailed == [.error, .loss].contains(outcome))
        }

        /// Runs a `zklock` command that holds a lock. For a loss, an operator revokes and breaks that lock.
        func hold(_ line: String) async throws {
            try await withDirectory { directory in
                let pipe = directory + "/status"
                try #require(mkfifo(pipe, 0o600) == 0)
                let descriptor = open(pipe, O_RDWR | O_CLOEXEC)
                defer { close(descriptor) }
                let options = line + (isPrivate ? " --private" : "") + (outcome == .loss ? " --ignore-revocation" : "")
                let command = ["--", "sh", "-c", "echo ready; read status <\(pipe); exit $status"]
                let ended = try await zklock(options, command) { _ in
                    try await inspect()
                    if outcome == .loss { return try await breakLock() }
                    if outcome == .timeout { try await timeOut(options) }
                    _ = write(descriptor, outcome == .error ? "1\n" : "0\n", 2)
                }
                try #require(ended.status == (outcome == .loss ? 123 : outcome == .error ? 1 : 0), "\(ended)")
            }
        }

        /// The timeout includes the time to connect, so a busy machine can need a longer one to reach the queue.
        private func timeOut(_ options: String) async throws {
            for timeout in ["200ms", "2s"] {
                let ended = try await zklock(options + " --timeout \(timeout) -- true")
                if ended.status == 124 { return }
                try #require(ended.status == 125, "\(options): \(ended)")
            }
            try await check(options + " --timeout 30s -- true", status: 124)
        }

        private func breakLock() async throws {
            try await withClient { client, _ in
                let lock = try #require(await client.locks(under: FootprintTests.path).first)
                try await check("revoke \(lock.path)")
                try await check("break --token \(lock.holder.fencingToken) \(lock.path)")
            }
        }

        func check(_ line: String, status: Int32 = 0) async throws {
            let ended = try await zklock(line)
            try #require(ended.status == status, "\(line): \(ended)")
        }

        func zklock(_ line: String, _ command: [String] = [], whenReady: @escaping Zklock.Reaction = { _ in })
            async throws -> Zklock.RunResult
        {
            try await withDirectory { directory in
                try Data("shop:test\n".utf8).write(to: URL(filePath: directory + "/login"))
                var words = line.split(separator: " ").map(String.init)
                words.insert(
                    contentsOf: ["--auth-file", directory + "/login"], at: words.firstIndex(of: "--") ?? words.endIndex)
                return try await Zklock(configuration).run(words + command, whenReady: whenReady)
            }
        }
    }
}
