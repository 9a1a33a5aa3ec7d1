import Testing

@testable import ZooKeeper

@Suite struct ServerClockTests {
    private let start = ContinuousClock.now
    private static let hour: Int64 = 3_600_000

    private func at(_ milliseconds: Int64) -> ContinuousClock.Instant { start + .milliseconds(milliseconds) }

    /// - Parameter readings: The zxid, the server time and the local time of each reading, with times in milliseconds.
    private func readings(_ readings: (zxid: Int64, time: Int64, at: Int64)...) -> ServerClock.Readings {
        var result = ServerClock.Readings()
        for (zxid, time, instant) in readings { result.record(.init(zxid: zxid, time: time), sentAt: at(instant)) }
        return result
    }

    private func write(_ zxid: Int64, _ time: Int64) -> ServerClock.WriteTimestamp { .init(zxid: zxid, time: time) }

    @Test func writeBeforeReadingAgesByLocalClock() {
        let clock = readings((zxid: 10, time: 50_000, at: 0))
        #expect(clock.hasPassed(.seconds(5), since: write(9, 48_000), at: at(2999)) == false)
        #expect(clock.hasPassed(.seconds(5), since: write(9, 48_000), at: at(3000)) == true)
        #expect(clock.hasPassed(.seconds(5), since: write(10, 50_000), at: at(4999)) == false)
        #expect(clock.hasPassed(.seconds(5), since: write(10, 50_000), at: at(5000)) == true)
    }

    @Test func writeAfterReadingNeedsNewReadingOnceItMayHaveExpired() {
        #expect(ServerClock.Readings().hasPassed(.seconds(5), since: write(9, 48_000), at: start) == nil)
        let clock = readings((zxid: 10, time: 50_000, at: 0))
        // The write is newer than the reading, so its timestamp does not matter.
        #expect(clock.hasPassed(.seconds(5), since: write(11, Self.hour), at: at(4999)) == false)
        #expect(clock.hasPassed(.seconds(5), since: write(11, 50_500), at: at(5000)) == nil)
    }

    @Test(arguments: [hour, -hour]) func ageOfAnAlreadyReadWriteIgnoresAChangeOfTheServerClock(_ change: Int64) {
        let clock = readings((zxid: 10, time: 50_000, at: 0), (zxid: 20, time: 51_000 + change, at: 1000))
        #expect(clock.hasPassed(.seconds(5), since: write(10, 50_000), at: at(4999)) == false)
        #expect(clock.hasPassed(.seconds(5), since: write(10, 50_000), at: at(5000)) == true)
        #expect(clock.hasPassed(.seconds(5), since: write(15, 50_500 + change), at: at(5499)) == false)
        #expect(clock.hasPassed(.seconds(5), since: write(15, 50_500 + change), at: at(5500)) == true)
    }

    @Test func futureTimestampCountsAsExpiredAfterFreshReading() {
        var clock = readings((zxid: 10, time: 50_000, at: 0))
        let future = write(9, 50_000 + Self.hour)
        #expect(clock.hasPassed(.seconds(5), since: future, at: at(10)) == true)
        #expect(clock.hasPassed(.seconds(5), since: future, at: at(2000)) == nil)
        clock.record(write(20, 52_000), sentAt: at(2000))
        #expect(clock.hasPassed(.seconds(5), since: future, at: at(2010)) == true)
        // A new leader's clock may be slightly behind.
        #expect(clock.hasPassed(.seconds(5), since: write(20, 52_900), at: at(2010)) == false)
    }

    @Test func zxidRestartResetsReadings() {
        var clock = readings((zxid: 1000, time: 50_000, at: 0))
        let result = write(7, 90_000)
        #expect(clock.hasPassed(.seconds(5), since: result, at: at(41_000)) == nil)
        clock.record(write(8, 91_000), sentAt: at(41_000))
        #expect(clock.hasPassed(.seconds(5), since: result, at: at(41_000)) == false)
        #expect(clock.hasPassed(.seconds(5), since: result, at: at(45_000)) == true)
    }

    @Test func atMostEightReadingsAreKept() {
        var clock = ServerClock.Readings()
        for number in 0..<100 as Range<Int64> {
            clock.record(write(number, number % 2 * Self.hour + number), sentAt: at(number))
        }
        #expect(clock.count == 8)
    }

    @Test func deniedPathCacheIsBounded() throws {
        let clock = ServerClock()
        for number in 0..<1000 { clock.recordReadDenied(below: try NodePath("/\(number)")) }
        #expect(clock.isReadDenied(below: try NodePath("/999")))
        #expect(!clock.isReadDenied(below: try NodePath("/0")))
    }

    @Test func slowReadingDoesNotMakeAWriteOlder() {
        var clock = readings()
        clock.record(write(20, 53_000), sentAt: at(0), latency: .seconds(3))
        #expect(
            [9_000, 10_000].map { clock.hasPassed(.seconds(10), since: write(10, 50_000), at: at($0)) } == [
                false, true,
            ])
    }
}
