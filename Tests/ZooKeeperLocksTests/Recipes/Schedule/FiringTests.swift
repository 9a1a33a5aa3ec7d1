import Testing
import ZooKeeper

@testable import ZooKeeperLocks

/// The decision for a firing in the second hour of 1970.
@Suite struct FiringTests {
    private static let hour: Int64 = 3_600_000
    private static let owner = Owner.current(label: nil)

    /// A change of the job's state. Times are in minutes.
    enum Step: Sendable {
        case begin(Int64), repeated(Int64), succeed, fail, stop, pause
        case timetable(String, next: Int64, isExternal: Bool = true)
    }

    private func state(after steps: [Step]) -> JobState {
        var state = JobState(control: Stored(value: JobControlRecord()), history: Stored(), record: Stored())
        func change(_ body: (JobRecord) -> JobRecord) { state.attempts.last.map { state.update(body($0)) } }
        for (number, step) in steps.enumerated() {
            switch step {
            case .begin(let minute):
                _ = state.begin(minute * 60_000, request: nil, owner: Self.owner, holder: "\(number)", at: 0)
            case .repeated(let minute):
                let request = JobRequest(number: 0, owner: Self.owner, scheduled: minute * 60_000, isDetached: true)
                _ = state.begin(minute * 60_000, request: request, owner: Self.owner, holder: "\(number)", at: 0)
            case .succeed: change { $0.finished(after: .zero, failure: nil, isCancelled: false) }
            case .fail: change { $0.finished(after: .zero, failure: "failed", isCancelled: false) }
            case .stop: change { $0.stopped(.init(owner: Self.owner, reason: "")) }
            case .pause: state.control.value?.beginPause(.init(owner: Self.owner, reason: ""), at: 0)
            case .timetable(let text, let next, let isExternal):
                state.control.value?.timetable = JobTimetable(
                    schedule: text, next: next * 60_000, isExternal: isExternal)
            }
        }
        return state
    }

    private func firing(atSecond second: Int64 = 0) -> Firing {
        var firing = Firing(ExternalPeriod(every: .seconds(3600), containing: Self.hour))
        (firing.surroundings, firing.time) = (0..<3 * Self.hour, Self.hour + second * 1000)
        return firing
    }

    private func name(_ verdict: Firing.Verdict) -> String {
        if case .blocked(_, isRepeat: true) = verdict { return "repeat" }
        return String("\(verdict)".prefix { $0 != "(" })
    }

    /// The verdicts are those with the lock, behind a running attempt, and behind any other holder. A hyphen marks
    /// a state that has no running attempt.
    @Test(
        arguments: [
            ([], "run - lockIsBusy"),
            ([.begin(0)], "run blocked lockIsBusy"),
            ([.begin(0), .succeed], "run - lockIsBusy"),
            ([.begin(60)], "run running lockIsBusy"),
            ([.begin(90)], "run running lockIsBusy"),
            ([.begin(60), .fail], "run - lockIsBusy"),
            ([.begin(60), .succeed], "complete - complete"),
            ([.begin(60), .succeed, .pause, .repeated(0)], "complete complete complete"),
            ([.begin(60), .succeed, .begin(120)], "complete complete complete"),
            ([.begin(60), .stop], "stopped stopped stopped"),
            ([.begin(60), .stop, .fail, .repeated(60)], "stopped running stopped"),
            ([.pause], "paused - paused"),
            ([.begin(60), .pause], "paused running paused"),
            ([.repeated(0)], "run repeat lockIsBusy"),
            ([.begin(120)], "overtaken blocked overtaken"),
        ] as [([Step], String)])
    func firingIsSilentOnlyIfItsPeriodIsCompleteOrRuns(steps: [Step], verdicts: String) {
        let locks: [Firing.LockState] = [.unopposed, .busy(isRunning: true), .busy(isRunning: false)]
        for (lock, expected) in zip(locks, verdicts.split(separator: " ")) where expected != "-" {
            let outcome = firing().outcome(in: state(after: steps), lock: lock)
            #expect(name(outcome.verdict) == expected, "\(lock)")
            #expect(outcome.isSilent == ["run", "running", "complete"].contains(expected), "\(lock)")
        }
    }

    @Test(
        arguments: [
            ([.pause], "run"), ([.begin(60), .stop, .fail], "run"), ([.begin(120)], "run"),
            ([.begin(60), .succeed], "complete"),
        ] as [([Step], String)])
    func namedPeriodRunsUnlessItIsComplete(steps: [Step], verdict: String) {
        var firing = firing()
        (firing.time, firing.requester) = (nil, "ops")
        #expect(name(firing.outcome(in: state(after: steps), lock: .unopposed).verdict) == verdict)
    }

    @Test func conflictIsReportedIfTheStateCannotBeRead() {
        #expect(firing().outcome(in: nil, lock: .busy(isRunning: false)).verdict == .lockIsBusy)
    }

    @Test(
        arguments: [
            ([.begin(0), .timetable("every 1h", next: 60)], nil),
            ([.begin(60), .timetable("cron", next: 120)], nil),
            ([.begin(30), .timetable("every 1h", next: 90)], 90),
            ([.begin(30), .timetable("cron", next: 60)], 30),
            // A retry keeps the time of an attempt that an earlier schedule has made.
            ([.begin(90), .timetable("every 1h", next: 120)], nil),
            ([.begin(90), .timetable("cron", next: 150, isExternal: false)], nil),
            ([.begin(-90), .timetable("cron", next: -30)], nil),
        ] as [([Step], Int64?)])
    func otherScheduleIsRecognizedByItsTimes(steps: [Step], minute: Int64?) {
        let state = state(after: steps)
        let text = state.control.value?.timetable?.schedule ?? ""
        let outcome = firing().outcome(in: state, lock: .unopposed)
        #expect(outcome.doubts == (minute.map { [.otherSchedule(text, start: $0 * 60_000)] } ?? []))
        #expect(outcome.isSilent == (minute == nil))
    }

    @Test(arguments: [(0, false), (3540, false), (3584, false), (3585, true), (3599, true)] as [(Int64, Bool)])
    func firingJustBeforeTheNextPeriodIsReported(second: Int64, isEarly: Bool) {
        let outcome = firing(atSecond: second).outcome(in: state(after: [.begin(60), .succeed]), lock: .unopposed)
        #expect(outcome.verdict == .complete)
        #expect(outcome.doubts == (isEarly ? [.early(by: .seconds(3600 - second))] : []))
    }

    @Test(arguments: [(5000, false), (5500, true)] as [(Int64, Bool)])
    func onlyTheLastTenthOfAShortPeriodIsEarly(time: Int64, isEarly: Bool) {
        var firing = Firing(ExternalPeriod(every: .seconds(6), containing: time))
        firing.time = time
        #expect(firing.outcome(in: nil, lock: .unopposed).isSilent != isEarly)
    }
}
