import Testing

@testable import soak

/// The soak test's check for needless losses. All times are in milliseconds, and the session timeout is 4 s.
@Suite struct SoakAvailabilityTests {
    /// The holder's server stalls at 10 s, and the holder loses its lock 1.5 s later.
    private var evidence = AvailabilityEvidence(
        injections: [.init(fault: .silence, servers: [0], time: period(10_000, 13_000))],
        serverDelays: [0: [period(10_010, 13_050)], 1: [], 2: []],
        holders: [
            .init(name: "1-7", holds: [.init(time: period(100, 11_500), isLost: true)], connections: [(.zero, 0)])
        ])

    private var result: (statistics: AvailabilityStatistics, violations: [String]) {
        AvailabilityChecker(evidence: evidence, sessionTimeout: .seconds(4)).check()
    }

    /// Expects that the loss has this excuse, or else that it is needless.
    private func expect(_ excuse: AvailabilityChecker.Excuse?, sourceLocation: SourceLocation = #_sourceLocation) {
        let excused = excuse.map { [$0.rawValue: 1] } ?? [:]
        #expect(result.statistics.excusedLosses == excused, sourceLocation: sourceLocation)
        #expect(result.violations.count == 1 - excused.count, sourceLocation: sourceLocation)
    }

    @Test mutating func lossDuringOneStallIsReportedWithItsTimeline() {
        evidence.holders[0].connections += [(.milliseconds(12_600), nil), (.milliseconds(12_700), 2)]
        evidence.serverDelays[1] = [period(9000, 9050)]
        let expected = """
            needless loss in worker 1-7: 0.0 s connected to server 1, 0.1 s granted, 10.0 s silence on server 1 for \
            3.0 s, 11.5 s lost, 12.6 s disconnected, 12.7 s connected to server 3; the worker was delayed for 0.0 s, \
            and the working servers for 0.05 s
            """
        #expect(result.violations == [expected])
        #expect(result.statistics.faults == ["silence": .init(injected: 1, metConditions: 1, neededFailover: 1)])
    }

    @Test mutating func lossWithoutAFaultIsNeedlessUnlessAServerWasSlow() {
        evidence.injections = []
        expect(.delayedServers)
        evidence.serverDelays[0] = []
        expect(nil)
    }

    @Test(arguments: [(7900, false), (8100, true), (11_000, true), (11_600, false)])
    mutating func secondFaultExcusesOnlyIfItIsClose(time: Int, isExcused: Bool) {
        evidence.injections.append(.init(fault: .closeConnections, servers: [1], time: period(time, time)))
        expect(isExcused ? .overlappingFaults : nil)
    }

    @Test mutating func slowConnectionIsNotCovered() {
        evidence.injections[0].fault = .lateness
        expect(.uncoveredFault)
    }

    @Test(arguments: [(9400, false), (9600, true), (10_100, true), (11_100, false)])
    mutating func grantExcusesOnlyAroundTheOnset(time: Int, isExcused: Bool) {
        evidence.holders[0].holds[0].time = period(time, 11_500)
        expect(isExcused ? .newLease : nil)
    }

    @Test(arguments: [(7900, false), (8100, true), (10_500, false)])
    mutating func reconnectionExcusesOnlyJustBeforeTheFault(time: Int, isExcused: Bool) {
        evidence.holders[0].connections.append((.milliseconds(time), 0))
        expect(isExcused ? .newConnection : nil)
    }

    @Test(arguments: [(5000, 7900, false), (10_000, 10_100, false), (10_000, 10_400, true), (11_500, 15_000, false)])
    mutating func delayExcusesOnlyIfItIsLongAndPrecedesTheLoss(from: Int, to: Int, isExcused: Bool) {
        evidence.serverDelays[2] = [period(from, to)]
        expect(isExcused ? .delayedServers : nil)
        evidence.holders[0].delays = [period(from, to)]
        expect(isExcused ? .delayedWorker : nil)
        #expect(result.statistics.faults["silence"]?.metConditions == (isExcused ? 0 : 1))
    }

    @Test mutating func delaysAddUpUnlessTheyAreSimultaneous() {
        evidence.holders[0].delays = [period(10_000, 10_150)]
        evidence.serverDelays[1] = [period(10_020, 10_140)]
        expect(nil)
        evidence.serverDelays[2] = [period(11_000, 11_150)]
        expect(.delayedServers)
    }

    @Test mutating func serverThatWasSlowBeforeItsFaultExcuses() {
        evidence.serverDelays[0] = [period(9500, 13_050)]
        expect(.delayedServers)
    }

    @Test mutating func overloadBurstExcuses() {
        evidence.holders[0].overloads = [period(7000, 9000)]
        expect(.overloadedWorker)
    }

    @Test(arguments: [(800, false), (1000, true)])
    mutating func electionExcusesOnlyBeyondThePauseTolerance(length: Int, isExcused: Bool) {
        evidence.injections[0].fault = .killLeader
        for server in [1, 2] { evidence.serverDelays[server] = [period(10_000, 10_000 + length)] }
        expect(isExcused ? .delayedServers : nil)
    }

    @Test(arguments: [Fault.freezeLeader, .cutOffLeader])
    mutating func lossIsNeedlessIfASilentLeaderWasReplacedInTime(fault: Fault) {
        evidence.injections[0].fault = fault
        evidence.serverDelays = [0: [period(10_000, 13_000)], 1: [period(10_000, 10_800)]]
        expect(nil)
        #expect(result.statistics.faults[fault.rawValue]?.neededFailover == 1)
    }

    @Test(arguments: [
        (0, 20_000, 13_000, [1, 1]), (0, 20_000, 10_500, [1, 0]), (1, 20_000, 13_000, [0, 0]),
        (0, 11_000, 13_000, [0, 0]),
    ])
    mutating func survivedFaultCountsOnlyIfItAffectedAHolder(server: Int, release: Int, end: Int, counts: [Int]) {
        evidence.injections[0].time = period(10_000, end)
        evidence.holders = [
            .init(name: "1-7", holds: [.init(time: period(0, release))], connections: [(.zero, server)])
        ]
        let count = AvailabilityStatistics.Count(injected: 1, metConditions: counts[0], neededFailover: counts[1])
        #expect(result.statistics == AvailabilityStatistics(faults: ["silence": count]))
    }

    @Test func cancellationIsALossExceptDuringAShutdown() {
        let journal = """
            1000000 - observed {"connection":{"port":2182}}
            2000000 /soak/long-holds/worker-1 granted 1-7-1 1 5 -
            3000000 /soak/lock cancelled 1-7-2 1
            4000000 /soak/long-holds/worker-1 cancelled 1-7-1 1
            5000000 /soak/long-holds/worker-1 ended 1-7-1 1
            6000000 /soak/long-holds/worker-1 granted 1-7-3 1 6 -
            7000000 - saturated 2000000
            8000000 - shutdown cancelled
            9000000 /soak/long-holds/worker-1 cancelled 1-7-3 1
            9000000 - paused 6000000
            """
        let start = ContinuousClock.now
        let lines = journal.split(separator: "\n").compactMap { JournalLine($0, start: start) }
        let holder = AvailabilityEvidence.Holder(name: "1-7", lines: lines, start: start, ports: [2181, 2182])
        #expect(holder.holds == [.init(time: period(2, 4), isLost: true), .init(time: period(6, 8))])
        #expect(holder.delays == [period(5, 7), period(3, 9)])
        #expect(holder.server(at: .milliseconds(2)) == 1)
    }

    @Test func alternatingScheduleStartsWithAMinuteOfOverlappingFaults() {
        #expect(Schedule.alternating.phases(of: .seconds(60)).map(\.overlaps) == [true])
        let phases = Schedule.alternating.phases(of: .seconds(150))
        #expect(phases.map(\.overlaps) == [true, false, true])
        #expect(phases.map(\.end) == [.seconds(60), .seconds(120), .seconds(150)])
        let ends = [59, 60, 120, 150].map {
            Schedule.alternating.endOfSingleFaults(at: .seconds($0), of: .seconds(150))
        }
        #expect(ends == [nil, .seconds(120), nil, nil])
    }
}

private func period(_ from: Int, _ to: Int) -> Range<Duration> { .milliseconds(from) ..< .milliseconds(to) }
