import Foundation
import Testing
import ZooKeeperFaultKit

@testable import soak

/// The soak test's rule that a holder must be stopped within 50 ms after its paused process resumes.
@Suite struct SoakPauseTests {
    /// The lease expires at 3,000 ms, and the process is paused for a second. All times are in milliseconds.
    @Test(arguments: [
        (resumed: 3500, stopped: 3520, isExcused: true), (resumed: 3500, stopped: 3560, isExcused: false),
        (resumed: 2982, stopped: 3003, isExcused: true), (resumed: 2982, stopped: 3040, isExcused: false),
        (resumed: 2900, stopped: 3003, isExcused: false),
    ])
    func lateStopIsExcusedOnlyJustAfterAPause(resumed: Int, stopped: Int, isExcused: Bool) throws {
        let directory = FileManager.default.temporaryDirectory.appending(path: "soak-\(UUID())").path
        try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let journal = """
            0 /a asked 1-7-1 1
            1000000 /a granted 1-7-1 1 5 3000000000
            \(resumed)000000 - paused 1000000000
            \(stopped)000000 /a cancelled 1-7-1 1
            \(stopped + 1)000000 /a ended 1-7-1 1
            """
        try journal.write(toFile: "\(directory)/1-7.journal", atomically: false, encoding: .utf8)

        var checker = RunChecker(start: .now)
        try checker.read(directory, kills: [:])
        let violation = try #require(checker.verdict(on: "/a")?.violations.first { $0.rule == .lateCancellation })
        #expect(checker.isExcused(violation, on: "/a") == isExcused)
    }
}
