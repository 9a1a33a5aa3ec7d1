import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// Workloads near the 1 MiB packet limit. Each test starts its own server, because the load would disturb other tests.
@Suite(.startsServers, .serialized) struct PacketLimitTests {
    /// The server's 1 MiB limit applies only to requests. The C client accepts larger responses.
    @Test func lockHandlesChildListLargerThanPacketLimit() async throws {
        try await TestServer.withLongSessions { _, configuration in
            let client = try await ZooKeeperClient.connect(configuration)
            let lock = try client.lock("/lock")
            try await client.create(lock.path)
            let session = client.sessionID
            let prefix = try lock.path.appending("_c_01234567-0123-0123-0123-0123456789ab-lock-")
            for _ in 0..<4 {
                var transaction = Transaction()
                for _ in 0..<5000 { transaction.create(prefix, mode: .persistentSequential) }
                try await client.commit(transaction)
            }
            let names = try await client.children(lock.path)
            #expect(names.count == 20_000)
            #expect(names.reduce(0) { $0 + 4 + $1.utf8.count } > 1 << 20)
            let attempt = try await lock.tryAcquire()
            #expect(attempt == nil)
            let positions = Recorder<QueuePosition>()
            let waiter = Task { try await lock.acquire(onPosition: { positions.append($0) }).release() }
            try await waitUntil { !positions.all.isEmpty }
            #expect(positions.all.first?.ahead == 20_000)
            #expect(positions.all.first?.predecessor?.string == "\(prefix)0000019999")
            waiter.cancel()
            await #expect(throws: LockError.cancelled(lock.path)) { try await waiter.value }
            try await waitUntil { try await client.exists(lock.path)?.numChildren == 20_000 }
            #expect(client.sessionID == session)
            await client.close()
        }
    }

    /// The server logs a transaction with the client's identities in place of each `ACL.creator`.
    @Test func serverRestartsAfterTheLargestPrivateTransaction() async throws {
        try await TestServer.withLongSessions { server, configuration in
            var login = configuration
            login.credentials = (0..<3).map {
                .digest(user: String(repeating: "\($0)", count: 1000), password: "secret")
            }
            try await ZooKeeperClient.with(login) { client in
                for count in stride(from: 1000, to: 0, by: -10) {
                    var transaction = Transaction()
                    let data = [UInt8](repeating: 1, count: 990_000 / count - 90)
                    for number in 0..<count { try transaction.create("/\(number)", data: data, acl: [.creator]) }
                    do throws(ZooKeeperError) {
                        try await client.commit(transaction)
                        break
                    } catch {
                        try #require(error.code == .dataTooLarge, "\(error)")
                    }
                }
            }
            await server.stop()
            try await server.restart()
            let stat = try await ZooKeeperClient.with(login) { try await $0.exists("/299") }
            #expect(stat != nil)
        }
    }

    // MARK: Restoring watches

    // The C client restores all watches in a single packet. If that packet exceeded the server's limit, the client
    // would reconnect indefinitely.

    @Test(.enabled(if: !Sanitizer.isOn, "5,000 requests exceed the request timeout under a sanitizer"))
    func fiveThousandWatchesSurviveRestart() async throws {
        try await TestServer.withLongSessions { server, configuration in
            try await ZooKeeperClient.with(configuration) { client in
                let count = 5000
                try await client.createAll(count) { "/w\($0)" }
                let watches = try await client.watchAll(count) { "/w\($0)" }
                let states = client.states
                let session = client.sessionID
                try await server.restart()
                _ = await first(of: states) { $0 == .suspended }
                _ = await first(of: states) { $0 == .connected }
                try await client.setAll(count) { "/w\($0)" }
                for watch in watches {
                    let event = try await watch.event()
                    #expect(event == WatchEvent(.dataChanged, path: watch.path))
                }
                #expect(client.sessionID == session)
            }
        }
    }

    @Test func excessWatchIsRejectedAndOthersSurviveRestart() async throws {
        try await TestServer.withLongSessions { server, configuration in
            try await ZooKeeperClient.with(configuration) { client in
                let name = String(repeating: "x", count: 4000)
                var watches: [Watch] = []
                var rejection: ZooKeeperError?
                while rejection == nil, watches.count < 1000 {
                    do throws(ZooKeeperError) {
                        watches.append(try await client.existsAndWatch(try NodePath("/\(watches.count)-\(name)")).watch)
                    } catch {
                        rejection = error
                    }
                }
                #expect(watches.count == 1_000_000 / 4009)
                #expect(rejection?.code == .tooManyWatches)
                #expect(rejection?.detail.contains("use more clients") == true, "\(rejection?.detail ?? "")")

                let states = Recorder<SessionState>()
                let stateChanges = client.states
                let collector = Task { for await state in stateChanges { states.append(state) } }
                try await server.restart()
                for watch in watches { try await client.create(watch.path) }
                for watch in watches { #expect(try await watch.event().kind == .created) }
                // Wait for the collector task, which may lag behind the state changes.
                try await waitUntil { states.all.count >= 3 }
                #expect(states.all == [.connected, .suspended, .connected])
                // Watches that have fired no longer count towards the limit.
                try await client.delete(watches[0].path)
                _ = try await client.existsAndWatch(watches[0].path)
                collector.cancel()
            }
        }
    }

    @Test func unusedWatchesAreRemovedToMakeRoom() async throws {
        try await TestServer.withLongSessions { server, configuration in
            try await ZooKeeperClient.with(configuration) { client in
                func path(_ number: Int) throws -> NodePath {
                    try NodePath("/\(number)-\(String(repeating: "x", count: 4000))")
                }
                let kept = try await client.existsAndWatch(path(0)).watch
                // The client removes the oldest unused watches to make room. The multi-threaded build keeps all of
                // them.
                let isThreaded = SelectedTransport.isThreaded
                for number in 1..<(isThreaded ? 200 : 600) { _ = try await client.existsAndWatch(path(number)) }
                let again = try await client.existsAndWatch(path(1)).watch
                // The server still sends an event for this watch.
                try await client.create(path(2))
                let states = client.states
                try await server.restart()
                _ = await first(of: states) { $0 == .suspended }
                _ = await first(of: states) { $0 == .connected }
                for watch in [kept, again] {
                    try await client.create(watch.path)
                    #expect(try await watch.event().kind == .created)
                }
            }
        }
    }
}

extension ZooKeeperClient {
    private func forEach<R: Sendable>(
        _ count: Int, _ body: @escaping @Sendable (Int) async throws -> R
    ) async throws -> [R] {
        try await withThrowingTaskGroup { group in
            for number in 0..<count { group.addTask { try await body(number) } }
            return try await group.reduce(into: []) { $0.append($1) }
        }
    }

    fileprivate func createAll(_ count: Int, _ name: @escaping @Sendable (Int) -> String) async throws {
        _ = try await forEach(count) { _ = try await self.create(NodePath(name($0))) }
    }

    fileprivate func setAll(_ count: Int, _ name: @escaping @Sendable (Int) -> String) async throws {
        _ = try await forEach(count) { _ = try await self.set(NodePath(name($0)), data: [1]) }
    }

    fileprivate func watchAll(_ count: Int, _ name: @escaping @Sendable (Int) -> String) async throws -> [Watch] {
        try await forEach(count) { try await self.getAndWatch(NodePath(name($0))).watch }
    }
}
