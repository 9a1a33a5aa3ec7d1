import Testing
import ZooKeeper

@testable import ZooKeeperLocks

@Suite struct SweepScheduleTests {
    /// Returns the seconds between the sweeps of one of two keyed locks that are used every second for half an hour.
    private func intervals(keyCount: Int, fruitfulSweep: Int? = nil) throws -> [Int] {
        var (schedule, starts) = (SweepSchedule(), [Int]())
        let (origin, parents) = (Uptime.now, [try NodePath("/a"), try NodePath("/b")])
        for second in 0...1820 {
            let now = origin + .seconds(second)
            for parent in parents where schedule.begin(parent, at: now, sessionTimeout: .seconds(10)) {
                if parent == parents[1] { starts.append(second) }
                schedule.end(
                    parent, keyCount: keyCount, hasDeleted: starts.count == fruitfulSweep, at: now,
                    sessionTimeout: .seconds(10), jitter: 0)
            }
        }
        return zip(starts.dropFirst(), starts).map(-)
    }

    @Test func fruitlessSweepsBackOffInProportionToTheirCost() throws {
        #expect(try intervals(keyCount: 5000) == [20, 40, 80, 160, 320, 600, 600])
        #expect(try intervals(keyCount: 2).prefix(3) == [20, 30, 30])
    }

    @Test func abandonedPathResetsTheInterval() throws {
        #expect(try intervals(keyCount: 5000, fruitfulSweep: 3).prefix(4) == [20, 40, 10, 20])
    }
}
