import Foundation
import TestSupport
import Testing

@testable import ZooKeeperLocks
@testable import zklock

/// Compares the library and `zklock` with the C library. Each test sets `TZ` or `TZDIR`, and so has its own process.
@Suite struct InstalledZoneTests {
    private static func localTime(_ time: Int) -> tm {
        var (time, local) = (time, tm())
        localtime_r(&time, &local)
        return local
    }

    private static func installedNames() throws -> [String] {
        let lines = try String(contentsOfFile: InstalledZone.directory + "/tzdata.zi", encoding: .utf8).split(
            separator: "\n")
        return lines.map { $0.split(separator: " ") }.compactMap { fields in
            ["Z": 1, "L": 2][fields[0]].map { String(fields[$0]) }
        }
    }

    /// The files list transitions until 2037, so the later years test their rules.
    @Test func everyInstalledZoneHasTheTimesOfTheCLibrary() async {
        await #expect(processExitsWith: .success) {
            let (january2027, day, year) = (1_798_761_600, 86_400, 365 * 86_400)
            for name in TestSelection.sample(oneIn: 20, of: try Self.installedNames()) {
                setenv("TZ", name, 1)
                tzset()
                let clock = try #require(InstalledZone.clock(named: name))
                let library = JobSchedule.cron("CRON_TZ=\(name) 30 12 * * *", in: .gmt)
                let tool = RunSchedule(interval: try RunInterval(argument: "30 12 * * *"), zone: name)
                for start in [january2027, january2027 + 20 * year] {
                    for time in stride(from: start, to: start + 2 * year, by: day) {
                        let isChange = Self.localTime(time).tm_gmtoff != Self.localTime(time + day).tm_gmtoff
                        for instant in stride(from: time, to: time + day, by: isChange ? 900 : day) {
                            for second in isChange ? [instant - 1, instant] : [instant] {
                                try #require(
                                    clock.offset(at: Int64(second) * 1000) == Self.localTime(second).tm_gmtoff * 1000)
                            }
                        }
                        guard isChange || time / day % 91 == 0 else { continue }
                        let next = try #require(library.next(after: Int64(time) * 1000))
                        let local = Self.localTime(Int(next / 1000))
                        try #require(local.tm_hour == 12 && local.tm_min == 30, "\(name)")
                        try #require(tool.period(containing: Int64(time) * 1000).times.upperBound == next, "\(name)")
                    }
                }
            }
        }
    }

    @Test(arguments: ["EST5EDT,0/0,J365/25", "<+0330>-3:30<+0430>,J79/24,J263/24", "<-02>2<-01>,M3.5.0/-1,M10.5.0/0"])
    func unusualRuleHasTheOffsetsOfTheCLibrary(text: String) async {
        await #expect(processExitsWith: .success) { [text = text as String] in
            setenv("TZ", text, 1)
            tzset()
            let rule = try #require(ZoneRule(text))
            // The C library misses the first hours of a year with permanent summer time.
            for time in stride(from: 1_830_384_000, to: 1_861_833_600, by: 1800) {
                try #require(rule.offset(at: Int64(time)) == Self.localTime(time).tm_gmtoff)
            }
        }
    }

    @Test func jobFollowsTheInstalledRulesInsteadOfFoundations() async {
        await #expect(processExitsWith: .success) {
            let folder = FileManager.default.temporaryDirectory.appending(path: "zones-\(UUID())")
            defer { try? FileManager.default.removeItem(at: folder) }
            try FileManager.default.createDirectory(
                at: folder.appending(path: "Europe"), withIntermediateDirectories: true)
            try Data(contentsOf: URL(filePath: "/usr/share/zoneinfo/Asia/Tokyo")).write(
                to: folder.appending(path: "Europe/Berlin"))
            setenv("TZDIR", folder.path, 1)
            let zone = try #require(TimeZone(identifier: "Europe/Berlin"))
            for schedule in [JobSchedule.daily(hour: 10, in: zone), .cron("0 10 * * *", in: zone)] {
                try #require(schedule.next(after: 1_798_761_600_000)?.timestamp == "2027-01-01T01:00:00Z")
            }
        }
    }

    /// An image that copies its zone to `/etc/localtime` replaces the file of UTC, to which that path is a link.
    @Test func utcHasNoOffsetWhateverItsFileContains() async {
        await #expect(processExitsWith: .success) {
            let folder = FileManager.default.temporaryDirectory.appending(path: "zones-\(UUID())")
            defer { try? FileManager.default.removeItem(at: folder) }
            try FileManager.default.createDirectory(
                at: folder.appending(path: "Etc"), withIntermediateDirectories: true)
            let aliases = ["UTC", "UCT", "Universal", "Zulu", "GMT", "GMT0", "GMT+0", "GMT-0", "Greenwich"]
            let names = aliases + aliases.map { "Etc/\($0)" }
            let shanghai = try Data(contentsOf: URL(filePath: "/usr/share/zoneinfo/Asia/Shanghai"))
            for name in names { try shanghai.write(to: folder.appending(path: name)) }
            setenv("TZDIR", folder.path, 1)
            let midnight: Int64 = 1_798_761_600_000
            for name in names {
                var schedules = [JobSchedule.cron("CRON_TZ=\(name) 0 2 * * *", in: .gmt)]
                if let zone = TimeZone(identifier: name) { schedules.append(.daily(hour: 2, in: zone)) }
                for schedule in schedules { try #require(schedule.next(after: midnight) == midnight + 7_200_000) }
                setenv("TZ", name, 1)
                for zone in [name, nil] {
                    let day = RunSchedule(interval: .calendar(.day), zone: zone).period(containing: midnight)
                    try #require(day.times.lowerBound == midnight, "\(name)")
                }
            }
            setenv("TZ", "", 1)
            try #require(SystemTimeZone.clock(of: nil).offset(at: midnight) == 0)
        }
    }

    @Test func truncatedFileIsRejectedOrRead() throws {
        let file = [UInt8](try Data(contentsOf: URL(filePath: "/usr/share/zoneinfo/Europe/Berlin")))
        let offsets = Set((0...file.count).map { ZoneFile(Array(file.prefix($0)))?.offset(at: 1_798_761_600) })
        #expect(offsets.isSubset(of: [nil, 3600]) && offsets.contains(3600))
    }
}
