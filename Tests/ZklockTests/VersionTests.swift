import ArgumentParser
import FoundationEssentials
import Testing

@testable import zklock

@Suite struct VersionTests {
    @Test func versionMatchesTheLatestSectionOfTheChangelog() throws {
        let root = #filePath.split(separator: "/").dropLast(3).joined(separator: "/")
        let lines = try String(contentsOfFile: "/\(root)/CHANGELOG.md", encoding: .utf8).split(separator: "\n")
        let headings = lines.filter { $0.hasPrefix("## ") }
        let words = try #require(headings.first).split(separator: " ")
        let suffix = words.last == "(unreleased)" ? "-dev" : ""
        #expect(Zklock.configuration.version == "zklock \(words[1])\(suffix)")
    }
}
