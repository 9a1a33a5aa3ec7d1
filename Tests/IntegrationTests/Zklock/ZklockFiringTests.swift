import Glibc
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks

/// What `zklock run --once-per` prints, which is all that cron reports.
@Suite(.startsServers) struct ZklockFiringTests {
    /// The current period lasts from 2019 to 2069.
    private static let line = ["run", "--try", "--conflict-exit-code", "0", "--once-per", "18000d", "/x", "--"]
    private static let hang = ["sh", "-c", "echo ready; exec sleep 600"]

    private func expectOneLine(
        _ ended: Zklock.RunResult, status: Int32, _ texts: String..., sourceLocation: SourceLocation = #_sourceLocation
    ) {
        #expect(ended.status == status, "\(ended)", sourceLocation: sourceLocation)
        #expect(ended.error.count { $0 == "\n" } == 1, "\(ended)", sourceLocation: sourceLocation)
        for text in texts { #expect(ended.error.contains(text), sourceLocation: sourceLocation) }
    }

    @Test func runThatLastsIntoTheNextPeriodIsReported() async throws {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            _ = try await zklock.run(["run", "--once-per", "1s", "/x", "--"] + Self.hang) { pid in
                defer { kill(pid, SIGTERM) }
                // The holder's period ends within a second.
                try await Task.sleep(for: .seconds(1.1))
                let next = Self.line.map { $0 == "18000d" ? "1s" : $0 }
                let ended = try await zklock.runRetryingConnection(next + Self.hang)
                expectOneLine(ended, status: 122, "is still running on", "--period")
                #expect(ended.output == "")
                #expect(try await zklock.run(["job", "show", "/x"]).error.contains("no attempt, and the run for"))
            }
        }
    }

    @Test(arguments: [["--try"], ["--timeout", "2s"]])
    func holderThatRunsNoPeriodIsReported(options: [String]) async throws {
        try await SharedServer.withRoot { configuration in
            try await ZooKeeperClient.with(configuration) { client in
                try await client.lock("/x").withLock { _ in
                    let arguments = ["run"] + options + Self.line.dropFirst(2) + ["true"]
                    let ended = try await Zklock(configuration).runRetryingConnection(arguments)
                    expectOneLine(ended, status: 122, "was held", "no process is known to be running")
                }
            }
        }
    }

    @Test(
        arguments: [("exit 3", 3, "exited with 3"), ("kill -KILL $$", 137, "killed by signal 9")]
            as [(String, Int32, String)])
    func commandThatFailsWithoutOutputIsReported(script: String, status: Int32, cause: String) async throws {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            let ended = try await zklock.runRetryingConnection(Self.line + ["sh", "-c", script])
            expectOneLine(ended, status: status, cause, "--period 2019-04-14T00:00:00Z")
            #expect(try await zklock.run(["run", "/y", "--", "sh", "-c", script]).error == "")
            #expect(try await zklock.run(["run", "-q", "--once-per", "18000d", "/x", "--", "false"]).error == "")
        }
    }

    @Test(
        arguments: [
            ("-- echo db1:5432", "-- echo db2:5432", "other arguments"),
            ("-- echo 2027-01-05", "-- echo 2027-01-06", "other arguments"),
            ("-- echo backup", "-- true", "another command, 'echo'"),
            ("--label backup -- echo", "--label vacuum -- echo", "another --label"),
            ("--label echo -- echo 1", "-- echo 2", "other arguments"),
            ("--label echo -- echo 1", "--label echo -- true", nil), ("-- echo 1", "--label echo -- echo 2", nil),
            ("--label backup -- echo 1", "-- echo 1", nil),
        ] as [(String, String, String?)])
    func anotherCommandsPeriodIsReportedWithoutFailing(first: String, second: String, cause: String?) async throws {
        try await withZklock { zklock, _ in
            let line = "run --once-per 18000d /x".split(separator: " ").map(String.init)
            _ = try await zklock.run(line + first.split(separator: " ").map(String.init))
            let ended = try await zklock.run(line + second.split(separator: " ").map(String.init))
            #expect(ended.status == 0 && ended.output == "", "\(ended)")
            guard let cause else { return #expect(ended.error == "") }
            expectOneLine(ended, status: 0, cause, "its own path", "--also", "the same --label")
        }
    }

    @Test func anotherCommandsRunIsReportedWithoutFailing() async throws {
        try await withZklock { zklock, _ in
            _ = try await zklock.run(Self.line + Self.hang) { pid in
                defer { kill(pid, SIGTERM) }
                let ended = try await zklock.runRetryingConnection(Self.line + ["true"])
                expectOneLine(ended, status: 0, "is running the period", "another command, 'sh'")
            }
        }
    }

    @Test func workingDirectoryIsComparedAsTheShellEnteredIt() async throws {
        try await withZklock { zklock, _ in
            try await withDirectory { directory in
                let script = """
                    cd '\(directory)' && mkdir blue green && ln -s blue current
                    run() (cd "$1" && $2 "$ZKLOCK" run --once-per 18000d /x -- echo ran 2>&1 | wc -l)
                    run current; run current; ln -sfn green current; run current
                    run green; run blue "env PWD=$PWD/current"
                    """
                let ended = try await Shell.run("sh", script, zklock)
                #expect(ended.output == "1\n0\n0\n1\n1\n")
            }
        }
    }

    @Test func signalBeforeTheCommandIsReported() async throws {
        try await SharedServer.withRoot { configuration in
            try await ZooKeeperClient.with(configuration) { client in
                try await client.lock("/x").withLock { _ in
                    async let run = Zklock(configuration).run(["run", "--once-per", "18000d", "/x", "--", "true"])
                    let queue = try await Zklock.queue(client) { $0.entries.count == 2 }
                    kill(Int32(try #require(queue.entries[1].owner?.pid)), SIGTERM)
                    let ended = try await run
                    #expect(ended.status == 143 && ended.error.contains("received signal 15"), "\(ended)")
                }
            }
        }
    }

    @Test(arguments: [
        ("TZ=UTC", "TZ=Asia/Kathmandu", "another schedule"),
        ("TZ=UTC CRON_TZ=Asia/Kathmandu", "", "CRON_TZ is Asia/Kathmandu"),
        ("TZ=Asia/Kathmandu CRON_TZ=Asia/Tokyo", "TZ=UTC", ""), ("TZ=Etc/GMT CRON_TZ=UTC", "", ""),
    ])
    func machineWithOtherPeriodsWarns(environment: String, prefix: String, warning: String) async throws {
        try await SharedServer.withRoot { configuration in
            // Sunday, 29 February occurs every 28 or 40 years.
            let script = """
                TZ=UTC "$ZKLOCK" run --once-per '30 6 29 2 */7' /x -- true
                \(environment) "$ZKLOCK" run --once-per '\(prefix) 30 6 29 February */7' /x -- true
                """
            let ended = try await Shell.run("sh", script, Zklock(configuration))
            if warning.isEmpty { #expect(ended.error == "") } else { expectOneLine(ended, status: 0, warning) }
        }
    }

    @Test(arguments: [("Asia/Kathmandu", 125), ("Nowhere/Land", 64)] as [(String, Int32)])
    func machineWithAnUnclearZoneIsRejected(zone: String, status: Int32) async throws {
        try await SharedServer.withRoot { configuration in
            let script = """
                TZ=UTC "$ZKLOCK" run --once-per '30 6 29 2 */7' /x -- true
                TZ=\(zone) "$ZKLOCK" run --once-per '30 6 29 2 */7' /x -- true
                """
            let ended = try await Shell.run("sh", script, Zklock(configuration))
            #expect(ended.status == status && ended.error.contains("--time-zone"), "\(ended)")
        }
    }

    @Test(arguments: [("2020-03-01", "1583042400"), ("1583042400", "1583042400"), ("1583042399", "1582956000")])
    func periodAcceptsADateAndSecondsSinceTheEpoch(period: String, start: String) async throws {
        let options = ["--once-per", "CRON_TZ=UTC 0 6 * * *", "--period", period]
        let ended = try await SharedServer.withRoot {
            try await Zklock($0).run(["run"] + options + ["/x", "--", "printenv", "ZKLOCK_PERIOD_START"])
        }
        #expect(ended.output == start + "\n", "\(ended.error)")
    }

    @Test(arguments: ["--once-per 0 6 * * *", "--once-per=30 2 1 * * --try"])
    func expressionWithoutQuotesIsRecognized(options: String) async throws {
        let ended = try await Shell.run(
            "sh", "cd /; \"$ZKLOCK\" run \(options) /x -- true", Zklock(.quiet("127.0.0.1:1")))
        #expect(ended.status == 64 && ended.error.contains("in quotes"), "\(ended.error)")
    }

    @Test func missingSeparatorIsNotTakenForAnExpression() async throws {
        let ended = try await Zklock(.quiet("127.0.0.1:1")).run(["run", "--once-per", "day", "x", "report", "a", "b"])
        #expect(ended.status == 64 && !ended.error.contains("in quotes"), "\(ended.error)")
    }

    @Test func argumentsSurviveAPreloadedLibraryThatSetsAVariable() async throws {
        try await SharedServer.withRoot { configuration in
            try await withDirectory { directory in
                // A shared Swift runtime starts before the constructor, and calls `stat` when it does.
                let script = """
                    cd '\(directory)' && clang -shared -fPIC -x c - -o agent.so <<'END' || exit
                    #include <fcntl.h>
                    #include <stdlib.h>
                    #include <sys/stat.h>
                    __attribute__((constructor)) static void mark(void) { setenv("MARK", "set", 0); }
                    int stat(const char *path, struct stat *status) { return mark(), fstatat(AT_FDCWD, path, status, 0); }
                    END
                    LD_PRELOAD=./agent.so "$ZKLOCK" run /x -- sh -c 'echo "$MARK [$1] [$2]"' - '' 'a b'
                    """
                let ended = try await Shell.run("sh", script, Zklock(configuration))
                #expect(ended.output == "set [] [a b]\n", "\(ended)")
            }
        }
    }
}
