import Foundation
import GRDB
import Subprocess
import Testing

/// Runs each example with and without locking, and checks the result that it reports. The tests are serialized because
/// each one keeps the machine busy.
@Suite(.serialized) struct ExampleTests {
    @Test func flashSaleSellsExactlyItsStock() async throws {
        let sale = try await Example("flash-sale").run("load", "--buyers", "400", "--pieces", "100", "--port", "0")
        #expect(sale.status == .exited(0))
        #expect(sale.number("sold") == 100)
        #expect(sale.number("oversold") == 0)
        #expect(sale.number("unanswered") == 0)
        #expect(sale.events.filter { $0["event"] as? String == "mishap" }.count == 3)
    }

    @Test func flashSaleRejectsSurplusOrdersAndStillSellsOut() async throws {
        let sale = try await Example("flash-sale").run(
            "load", "--buyers", "40", "--pieces", "8", "--port", "0", "--no-faults", "--instances", "1", "--shelves",
            "1",
            "--check", "0.25", "--waiting-limit", "4")
        #expect(sale.status == .exited(0))
        #expect(sale.number("sold") == 8)
        #expect(sale.number("tooManyRequests") ?? 0 > 0)
    }

    @Test func flashSaleOversellsWithoutLock() async throws {
        let sale = try await Example("flash-sale").run(
            "load", "--buyers", "400", "--pieces", "100", "--port", "0", "--without-lock", "--no-faults")
        #expect(sale.status == .exited(1))
        #expect(sale.number("oversold") ?? 0 > 0)
    }

    @Test(arguments: [false, true]) func paymentsTakeEffectOnce(withoutLocks: Bool) async throws {
        let payments = try await Example("payment").run(withoutLocks ? ["--without-locks"] : [])
        #expect(payments.status == .exited(withoutLocks ? 1 : 0))
        #expect(payments.number("undecided") == 0)
        #expect((payments.number("belowZero") == 0) == !withoutLocks)
    }

    @Test(arguments: [false, true]) func reportIsComputedOnceOnlyWithLock(withoutLock: Bool) async throws {
        let report = try await Example("nightly-report").run(withoutLock ? ["--without-lock"] : [])
        #expect(report.status == .exited(withoutLock ? 1 : 0))
        let computed = try #require(report.number("computed"))
        #expect(withoutLock ? computed > 1 : computed == 1)
    }

    @Test(arguments: [[], ["--stale"], ["--without-lock"]]) func cacheStampedeOccursOnlyWithoutLock(options: [String])
        async throws
    {
        let directory = FileManager.default.temporaryDirectory.appending(path: "cache-\(UUID())")
        try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: directory) }
        let file = directory.appending(path: "cache.sqlite").path
        let cache = try await Example("nightly-report").run(["cache", "--seconds", "3", "--database", file] + options)
        #expect(cache.status == .exited(0))
        let computed = try #require(cache.number("computed"))
        // The value is valid for one second and takes 0.3 s to compute.
        #expect(options == ["--without-lock"] ? computed > 50 : (1...4).contains(computed), "\(computed) computations")
        let abandoned = try await DatabaseQueue(path: file).read {
            try Int.fetchOne($0, sql: "SELECT count(*) FROM query WHERE NOT isOver")
        }
        #expect(abandoned == 0)
    }

    @Test(arguments: [false, true]) func rowsAreProcessedOnceOnlyWithClaims(withoutClaims: Bool) async throws {
        let rows = try await Example("row-workers").run(
            ["--rows", "1000"] + (withoutClaims ? ["--without-claims"] : ["--bad-row", "3"]))
        #expect(rows.status == .exited(withoutClaims ? 1 : 0))
        #expect((rows.number("doneTwice") == 0) == !withoutClaims)
        #expect(rows.events.last?["abandoned"] as? [Int] == (withoutClaims ? [] : [3]))
    }

    @Test func watchingPredecessorAvoidsHerdEffect() async throws {
        let herd = try await Example("herd").run("--waiters", "30")
        #expect(herd.status == .exited(0))
        let wakeUps = herd.events.map { ($0["atEachRelease"] as? [Int] ?? []).reduce(0, +) }
        #expect(wakeUps.count == 2)
        #expect(wakeUps.first ?? 0 > 300)
        #expect(wakeUps.last == 30)
    }

    @Test func noLockHasTwoHoldersOverHTTP() async throws {
        let load = try await Example("lock-service").run("load", "--seconds", "15")
        #expect(load.status == .exited(0))
        #expect(load.number("doubleHolders") == 0)
        #expect(load.number("grants") ?? 0 > 50)
        #expect(load.events.compactMap { $0["event"] as? String } == ["restarted", "killed", "verdict"])
    }
}
