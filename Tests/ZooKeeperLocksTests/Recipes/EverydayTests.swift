import Foundation
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

@testable import Everyday

/// Tests the sample code in `examples/Everyday`, which users are expected to copy.
@Suite(.lightweight) struct EverydayTests {
    private let ensemble = MemoryEnsemble()

    @Test func settingsUseDefaultAreSharedAndCanBeReset() async throws {
        try await ensemble.with { client in
            let settings = Settings(client: client)
            #expect(try await settings.value(of: "colour", default: "blue") == "blue")
            try await settings.set("colour", to: "green")
            try await ensemble.with { other in
                let colour = try await Settings(client: other).value(of: "colour", default: "blue")
                #expect(colour == "green")
            }
            try await settings.reset("colour")
            try await settings.reset("colour")
            #expect(try await settings.value(of: "colour", default: "blue") == "blue")
        }
    }

    @Test func ordersAreSpreadOverEnsemblesAndStayExclusiveUnlessRemapped() async throws {
        let other = MemoryEnsemble()
        let first = [try await ensemble.connect(), try await other.connect()]
        let second = [try await ensemble.connect(), try await other.connect()]
        var countInFirstEnsemble = 0
        for order in (0..<10).map({ "order-\($0)" }) {
            let lease = try await lock(forOrder: order, among: first).acquire()
            if try await first[0].exists(lease.node) != nil { countInFirstEnsemble += 1 }
            #expect(try await lock(forOrder: order, among: second).tryAcquire() == nil)
            #expect(try await lock(forOrder: order, among: second.reversed()).withLockIfAvailable { _ in true } == true)
            await lease.release()
        }
        #expect(countInFirstEnsemble == 5)
        for client in first + second { await client.close() }
    }

    @Test func visitorCounterLosesNoConcurrentIncrements() async throws {
        try await ensemble.with { client in
            let counts = try await withThrowingTaskGroup { group in
                for _ in 0..<20 { group.addTask { try await countVisitor(client) } }
                return try await group.reduce(into: Set()) { $0.insert($1) }
            }
            #expect(counts == Set(1...20))
        }
    }

    @Test func saleSucceedsOnlyIfLockIsAcquiredInTime() async throws {
        try await ensemble.with { client in
            #expect(try await sell("cup", within: .seconds(60), client) { _ in 7 } == "sold, 7 left")
            let lease = try await client.keyedLock("/shop/articles").acquire("cup")
            #expect(try await sell("cup", within: .milliseconds(20), client) { _ in 6 } == "please come again later")
            await lease.release()
        }
    }

    @Test func shipmentLocksOnlyItsOwnOrder() async throws {
        let available = Recorder<String>()
        try await ensemble.with { client in
            try await ensemble.with { other in
                let orders = try other.keyedLock("/shop/orders")
                try await ship("17", client) { _ in
                    for order in ["17", "18"] {
                        _ = try await orders.withLockIfAvailable(order) { _ in available.append(order) }
                    }
                }
            }
        }
        #expect(available.all == ["18"])
    }

    @Test func twoInstancesExportOnceEachNight() async throws {
        let clock = ManualJobClock(now: Date(timeIntervalSince1970: 0))
        let hours = Recorder<Int>()
        let clients = [try await ensemble.connect(), try await ensemble.connect()]
        try await withThrowingTaskGroup(of: Void.self) { group in
            for client in clients {
                group.addTask {
                    try await exportNightly(client, clock: clock) { hours.append(Int($0.timeIntervalSince1970) / 3600) }
                }
            }
            try await clock.advance(to: Date(timeIntervalSince1970: 2 * 86_400), instances: 2)
            group.cancelAll()
        }
        #expect(hours.all == [2, 26])
        for client in clients { await client.close() }
    }

    @Test func importSkipsRowsThatAnotherWorkerHolds() async throws {
        let imported = Recorder<String>()
        try await ensemble.with { client in
            try await ensemble.with { other in
                let held = try await other.batchClaim("/jobs/rows").claim(["b"], upTo: 1)
                try await importBatch(of: ["a", "b", "c"], client) { row, _ in imported.append(row) }
                await held.release()
            }
        }
        #expect(imported.all.sorted() == ["a", "c"])
    }

    @Test func cleanupIsSkippedWhileAnotherIsRunning() async throws {
        try await ensemble.with { client in
            let didRunFirst = try await cleanUp(client) {
                let didRunSecond = try await cleanUp(client) { Issue.record("two cleanups ran concurrently") }
                #expect(!didRunSecond)
            }
            #expect(didRunFirst)
        }
    }

    @Test func reportIsWrittenOnlyOnce() async throws {
        let reports = Counter()
        try await ensemble.with { client in
            for _ in 0..<3 {
                let location = try await report(of: "2026-12-17", client) { "/reports/\(reports.add())" }
                #expect(location == "/reports/1")
            }
        }
    }

    @Test func pricesAreCachedUntilRefresh() async throws {
        let downloads = Counter()
        try await ensemble.with { client in
            let cache = try PriceCache(client)
            for _ in 0..<3 { #expect(try await cache.prices { ["cup": downloads.add()] } == ["cup": 1]) }
            try await cache.refresh()
            #expect(try await cache.prices { ["cup": downloads.add()] } == ["cup": 2])
        }
    }

    @Test func cacheRecoversFromAValueThatCannotBeStored() async throws {
        try await ensemble.with { client in
            let cache = try PriceCache(client)
            let tooLarge = [String(repeating: "x", count: RunOnce.maximumLength): 1]
            await #expect(throws: RunOnceError.self) { try await cache.prices { tooLarge } }
            #expect(try await cache.prices { ["cup": 1] } == ["cup": 1])
        }
    }

    @Test func leaderPublishesItsAddress() async throws {
        try await ensemble.with { client in
            #expect(try await leader(client) == nil)
            let addresses = Recorder<String?>()
            let (terms, term) = AsyncStream.makeStream(of: Void.self)
            let candidate = Task {
                try await lead(client, at: "10.0.0.7:8080") { lease in
                    addresses.append(try await leader(client))
                    term.finish()
                    try await Task.sleep(for: .seconds(600))
                }
            }
            for await _ in terms {}
            candidate.cancel()
            try await candidate.value
            #expect(addresses.all == ["10.0.0.7:8080"])
        }
    }

    @Test func watcherReceivesChangedSetting() async throws {
        try await ensemble.with { client in
            let levels = Recorder<String>()
            try await followLogLevel(client) { level in
                guard levels.append(level) == 1 else { return false }
                await #expect(throws: Never.self) { try await Settings(client: client).set("log-level", to: "debug") }
                return true
            }
            #expect(levels.all == ["info", "debug"])
        }
    }

    @Test func memberIsRemovedWhenItsSessionCloses() async throws {
        try await ensemble.with { client in
            #expect(try await Members(client).all() == [])
            try await Members(client).join(as: "red")
            try await ensemble.with { other in
                try await Members(other).join(as: "blue")
                #expect(try await Members(client).all() == ["blue", "red"])
            }
            #expect(try await Members(client).all() == ["red"])
        }
    }

    @Test func atMostThreeDownloadsRunConcurrently() async throws {
        let (running, done) = (Counter(), Counter())
        try await ensemble.with { client in
            try await download((1...20).map { "file-\($0)" }, client) { _ in
                #expect(running.add() <= 3)
                await Task.yield()
                running.add(-1)
                done.add()
            }
        }
        #expect(done.value == 20)
    }
}
