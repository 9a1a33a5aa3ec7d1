import FoundationEssentials
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks

/// Simulates a rolling update by running a release and the current code concurrently on one lock path.
@Suite(
    .enabled("requires the releases; the output prints why they are unavailable") {
        try await Programs.areReleasesAvailable()
    },
    InteropServer(preparation: Programs.requireReleased), .startsServers, .serialized)
struct RollingUpdateTests {
    private static let workers = [
        Worker.lock(.curator), .readWriteLock(.curator), .downgrading, .semaphore, .multiLock, .stripedLock, .election,
        .batchClaim,
    ]
    static let pairings = Release.tested
        .flatMap { release in
            // The first release has no keyed locks.
            let shared = release == Release.tested.first ? workers : workers + [.keyedLock]
            return shared.map { [$0.built(with: release), $0] }
        }
        .enumerated().map { Pairing(workers: $1, expectation: .works, number: $0) }

    /// The two versions exclude each other, acquire the lock in FIFO order with increasing tokens, and leave no waiter
    /// stuck.
    @Test(arguments: pairings)
    func bothVersionsShareOneQueue(_ pairing: Pairing) async throws {
        let history = try await InteropTests.expectEveryUpdate(of: pairing).history
        #expect(history.staleTokens == 0)
        print("\(pairing.title): \(history.grants.count) grants, \(history.handovers) handovers between versions")
    }

    /// Each version fails in every third period, so that the other one has to complete it. They race for the rest.
    @Test(arguments: Release.tested.dropFirst(), ["", "-jitter", "-set/key"])
    func bothVersionsShareAJobAndCompleteEachPeriodOnce(release: Release, variant: String) async throws {
        let programs: [Worker.Program] = [.released(release), .ours]
        let job = "/job-\(release)\(variant)"
        try await InteropServer.withClient { server, client in
            for name in ["\(job)-minute", "\(job)-runs"] { try await client.createIfMissing(name) }
            let commands = try programs.enumerated().map { number, program in
                try Programs.command(program) + [server.connectString, job, "job", "\(number)"]
            }
            try await WorkerGroup.with(commands) { workerGroup in
                try await workerGroup.await("ready", of: [0, 1])
                for number in [0, 1] { workerGroup.resume(number) }
                try await workerGroup.await("running", of: [0, 1])
                for minute in 0..<30 {
                    try await client.set("\(job)-minute", data: Array("\(minute)".utf8))
                    for try await _ in try client.changes(of: "\(job)/schedule") {
                        let run = try await client.lastRun(ofJobAt: job)
                        if run?.lastSuccess?.timeIntervalSince1970 == Double(minute * 60) { break }
                    }
                }
            }
            let minutes = try await client.children("\(job)-runs").compactMap { Int($0.prefix { $0 != "-" }) }
            #expect(minutes.sorted() == Array(0..<30))
            let runs = try #require(try await client.jobControl(job).status()?.runs)
            #expect(runs.count == 10 && runs[0].outcome == .succeeded)
        }
    }

    /// A sequence of steps that the two versions execute alternately.
    struct Scenario: Sendable, CustomTestStringConvertible {
        struct Step: Sendable {
            var command: String
            var text: String
            var outcome: String
            /// The line that the worker prints when it is resumed again, if any.
            var finalOutput: String?

            init(_ command: String, _ text: String = "", prints outcome: String, finalOutput: String? = nil) {
                (self.command, self.text, self.outcome, self.finalOutput) = (command, text, outcome, finalOutput)
            }
        }

        var testDescription: String
        var steps: [Step]

        init(_ testDescription: String, _ steps: Step...) {
            (self.testDescription, self.steps) = (testDescription, steps)
        }
    }

    private typealias Step = Scenario.Step

    private static let scenarios = [
        Scenario(
            "owners", Step("read", "a", prints: "holds"), Step("read", "b", prints: "holds"),
            Step("look", prints: "read a a, read b b"),
            Step("look", prints: "read a a, read b b")),
        Scenario(
            "revocation", Step("heed", "a", prints: "holds", finalOutput: "asked: deploying"),
            Step("revoke", "deploying", prints: "asked a")),
        Scenario("leader", Step("lead", "a", prints: "leads"), Step("leader", prints: "a")),
        Scenario(
            "permits", Step("permits", "2", prints: "holds"), Step("permits", "2", prints: "holds"),
            Step("permits", "2", prints: "none is free"), Step("permits", "3", prints: "there are 2"),
            Step("permits", "3", prints: "there are 2")),
        Scenario(
            "stripes", Step("stripes", "8", prints: "holds stripe-00003"), Step("stripes", "8", prints: "taken"),
            Step("stripes", "9", prints: "there are 8"), Step("stripes", "9", prints: "there are 8")),
        Scenario(
            "attempts", Step("claim", "a", prints: "attempt 1 after nobody"),
            Step("claim", "b", prints: "attempt 2 after a"),
            Step("claim", "c", prints: "attempt 3 after b")),
        Scenario(
            "results", Step("once", "a", prints: "a"), Step("once", "b", prints: "a"),
            Step("invalidate", prints: "done"),
            Step("once", "c", prints: "c"), Step("once", "d", prints: "c")),
        Scenario("superseded", Step("supersede", "a", prints: "done"), Step("once", "b", prints: "b")),
    ]

    /// The first release replaces any record that it cannot read.
    @Test(arguments: Release.tested.dropFirst()) func releaseDoesNotRepeatWorkWhoseResultWasNotStored(release: Release)
        async throws
    {
        let scenario = Scenario(
            "marker", Step("overflow", prints: "computed"), Step("overflow", prints: "rejected"),
            Step("invalidate", prints: "done"), Step("once", "a", prints: "a"))
        try await eachVersionReadsDataStoredByTheOther(scenario, with: (release, goesFirst: false))
    }

    @Test(arguments: [true, false]) func versionsShareANewResultWhileItIsComputed(releaseGoesFirst: Bool) async throws {
        let running = Scenario(
            "running", Step("compute", "a", prints: "computing", finalOutput: "a"),
            Step("follow", "b", prints: "waits", finalOutput: "a"))
        try await eachVersionReadsDataStoredByTheOther(running, with: (.version2, releaseGoesFirst))
    }

    /// The first step creates the parent, so that the current version's entry can create the path below it.
    @Test(arguments: [true, false]) func eachVersionContinuesAfterTheOthersCrash(releaseGoesFirst: Bool) async throws {
        let crashed = Scenario(
            "crashed", Step("once", "parent", prints: "parent"), Step("crash", prints: "crashed"),
            Step("request", "a", prints: "a"), Step("request", "b", prints: "a"), Step("remove", prints: "removed 1"),
            Step("request", "c", prints: "c"), Step("request", "d", prints: "c"))
        try await eachVersionReadsDataStoredByTheOther(crashed, with: (.version2, releaseGoesFirst))
    }

    @Test func rollbackAndAnotherUpgradeRepeatNoWorkOfTheNewRecipes() async throws {
        let rollback = Scenario(
            "rollback", Step("recipes", "1", prints: "job result shard"), Step("recipes", "1", prints: "shard"),
            Step("recipes", "2", prints: "job result shard"), Step("recipes", "3", prints: "job result shard"),
            Step("recipes", "3", prints: "shard"))
        try await eachVersionReadsDataStoredByTheOther(rollback, with: (.version2, goesFirst: false))
    }

    /// A failed call deletes a start record without the removal's lock, which only the current removal allows for.
    @Test func releaseDoesNotRemoveTheStartRecordOfACrashedCall() async throws {
        let crashed = Scenario(
            "abandoned", Step("once", "parent", prints: "parent"), Step("crash", prints: "crashed"),
            Step("remove", prints: "removed 0"))
        try await eachVersionReadsDataStoredByTheOther(crashed, with: (.version2, goesFirst: true))
    }

    /// Each version rejects another request after a failure and after a result, and lets a retry continue.
    @Test(arguments: Release.tested.dropFirst(), [true, false])
    func eachVersionEnforcesTheOthersFingerprint(release: Release, goesFirst: Bool) async throws {
        let scenario = Scenario(
            "requests", Step("fail", "a:x", prints: "failed"), Step("request", "b:y", prints: "rejected"),
            Step("request", "c:y", prints: "rejected"), Step("request", "d:x", prints: "d"),
            Step("request", "e:x", prints: "d"), Step("request", "f:x", prints: "d"),
            Step("request", "g:y", prints: "rejected"))
        try await eachVersionReadsDataStoredByTheOther(scenario, with: (release, goesFirst))
    }

    @Test(
        arguments: scenarios,
        Release.tested.flatMap { [(release: $0, goesFirst: true), (release: $0, goesFirst: false)] })
    func eachVersionReadsDataStoredByTheOther(_ scenario: Scenario, with other: (release: Release, goesFirst: Bool))
        async throws
    {
        let steps = scenario.steps
        let turn: [Worker.Program] =
            other.goesFirst ? [.released(other.release), .ours] : [.ours, .released(other.release)]
        let path = "/\(scenario.testDescription)-\(other.release)-\(other.goesFirst)"
        try await InteropServer.withClient { server, _ in
            let commands = try steps.enumerated().map { number, step in
                try ["timeout", "--foreground", "--kill-after=5", "70"] + Programs.command(turn[number % 2])
                    + [server.connectString, path, step.command, step.text]
            }
            try await within(.seconds(60)) {
                try await WorkerGroup.with(commands) { workerGroup in
                    try await workerGroup.await("ready", of: steps.indices)
                    for (number, step) in steps.enumerated() {
                        workerGroup.resume(number)
                        // The first release lists our witness as the last contender, as other libraries do.
                        let isFirstRelease =
                            other.release == Release.tested[0] && number.isMultiple(of: 2) == other.goesFirst
                        let witness = isFirstRelease && step.command == "look" ? ", exclusive nobody " : ""
                        try await workerGroup.await(step.outcome + witness, of: [number])
                    }
                    for (number, step) in steps.enumerated() {
                        guard let finalOutput = step.finalOutput else { continue }
                        workerGroup.resume(number)
                        try await workerGroup.await(finalOutput, of: [number])
                    }
                }
            }
        }
    }
}
