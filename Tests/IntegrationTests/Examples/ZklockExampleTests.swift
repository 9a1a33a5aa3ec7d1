import FoundationEssentials
import Testing
import ZooKeeper
import ZooKeeperLocks

/// Runs the nightly job commands from the files in `examples/zklock`.
@Suite(.startsIdleServers) struct ZklockExampleTests {
    private static let directory =
        #filePath.split(separator: "/").dropLast(4).reduce("") { "\($0)/\($1)" } + "/examples/zklock"

    /// Extracts the zklock command from `file`, replacing the programs with shell variables. The period becomes
    /// so long that it cannot end during the test.
    private static func nightly(_ file: String, _ zklock: Zklock) throws -> String {
        let lines = try String(contentsOfFile: "\(directory)/\(file)", encoding: .utf8).split(separator: "\n")
        let line = try #require(lines.first { $0.contains(" run ") && $0.contains("/locks/report") })
        let command = try #require(line.firstRange(of: "/usr/local/bin/zklock").map { line[$0.lowerBound...] })
        let period = "--once-per day --time-zone Europe/Berlin "
        try #require(command.contains(period))
        return command.replacing(period, with: "--once-per 36500d ").description
            .replacing("/usr/local/bin/zklock", with: "\"$ZKLOCK\"")
            .replacing("/usr/local/bin/report", with: "$REPORT")
    }

    @Test(arguments: ["crontab", "report.service"], ["bash", "dash"])
    func nightlyJobRunsOnceAndReportsConnectionFailure(file: String, shell: String) async throws {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            let nightly = try Self.nightly(file, zklock)
            // The report finishes immediately, and the second machine starts after that.
            let both = """
                REPORT='echo done'
                \(nightly); echo "first: $?"
                \(nightly); echo "late: $?"
                """
            let ended = try await Shell.run(shell, both, zklock)
            #expect(ended.error == "", "\(ended.error)")
            #expect(ended.output.split(separator: "\n").sorted() == ["done", "first: 0", "late: 0"], "\(ended.output)")
        }
        // Without a server, no machine runs the job, so the failure must be reported.
        let noServer = try Zklock(.quiet("127.0.0.1:1"))
        let failed = try await Shell.run(shell, "REPORT=true; " + Self.nightly(file, noServer), noServer)
        #expect(failed.status == 125)
        #expect(failed.error != "")
    }
}
