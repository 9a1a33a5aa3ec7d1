import ZooKeeper

#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

/// One call of ``JobSet/run(file:line:_:)``. It starts a child task for each step that its ``JobQueue`` decides on.
struct JobSetInstance {
    typealias Body = @Sendable (String, Date, Lease) async throws -> Void

    private struct Member {
        /// The job's entry in the table, or `nil` if it was removed during a step.
        var wanted: JobTable.Entry?
        /// The entry that `runner` was created for.
        var entry: JobTable.Entry?
        /// The latest entry that has had a period, but was replaced before it got a runner.
        var overtaken: JobTable.Entry?
        /// `nil` during a step.
        @Boxed var runner: JobRunner? = nil
        /// The earliest time at which the schedule of `entry` may need an attempt.
        var pendingTime: Int64 = .max

        /// A schedule is replaced only after a period whose scheduled time had already come has had its attempt.
        var needsNewRunner: Bool { entry !== wanted && pendingTime > (entry?.end ?? .min) }

        mutating func want(_ new: JobTable.Entry) {
            if let wanted, wanted !== entry, wanted.hasHadPeriod { overtaken = wanted }
            wanted = new
        }
    }

    private let set: JobSet
    private let origin: JobRunner.Origin
    private let body: Body
    private let metrics: JobMetrics
    private let inbox: JobSetInbox = JobSetInbox()
    /// When the instance started or its clock was last corrected. A new runner accounts for no earlier period.
    private var startTime: Int64
    private var clock: ClockMonitor
    private var gauges: JobSetGauges
    private var queue: JobQueue<NodePath>
    private var members: [NodePath: Member] = [:]
    /// Identifies the entries of the table that `members` has.
    private var replacement: Promise<Void>?
    private var failedJobs: Set<NodePath> = []
    private var pausedJobs: Set<NodePath> = []

    private init(_ set: JobSet, origin: JobRunner.Origin, _ body: @escaping Body) {
        self.set = set
        self.origin = origin
        self.body = body
        metrics = JobMetrics(set.path, client: set.client, hasGauges: false)
        gauges = JobSetGauges(set.path, client: set.client)
        queue = JobQueue(maximumAttempts: set.maximumConcurrentRuns, seed: .random(in: 0 ... .max))
        clock = ClockMonitor(set.options.clock)
        startTime = clock.read().now
    }

    /// It does not run on the caller's actor, which may be busy.
    @concurrent static func run(_ set: JobSet, origin: JobRunner.Origin, _ body: @escaping Body) async throws {
        try await RunningJobs.of(set.client).run(set.table, at: set.path, origin: origin, isolation: nil) {
            var instance = JobSetInstance(set, origin: origin, body)
            defer { for name in JobSetGauges.Name.allCases { instance.gauges.set(name, to: 0) } }
            // A runner in the inbox has a watch whose handler retains the inbox.
            defer { _ = instance.inbox.take() }
            try await withThrowingDiscardingTaskGroup { observers in
                defer { observers.cancelAll() }
                instance.inbox.observe(set, in: &observers)
                observers.addTask { await sweep(set) }
                try await JobSleep.$set.withValue(instance.sleeper) { try await instance.dispatch() }
            }
        }
    }

    private var sleeper: JobSleep.SetInstance { .init(id: ObjectIdentifier(inbox), busyJobs: queue.busyCount) }

    /// Takes part in the removal of unused keys, once the instance knows its own.
    private static func sweep(_ set: JobSet) async {
        let sweep = JobRemoval.sweep(of: set)
        repeat {
            if set.table.entries != nil { sweep.takePart(for: .zero, on: set.client) }
            await Promise<Void>().value(until: .now + sweep.period / SweepPlan.maximumSteps, isCancellable: true)
        } while !Task.isCancelled
    }

    // MARK: Dispatching

    /// Starts steps until the instance must stop, and then waits for those in progress.
    private mutating func dispatch() async throws {
        try await withThrowingDiscardingTaskGroup { steps in
            var mustCheckAll: Bool = false
            while true {
                let (events, wakeUp) = inbox.take()
                if set.client.mustStopCurrentTask { return }
                guard set.client.state != .closed else {
                    throw LockError.session(ZooKeeperError(.closed, operation: "job set", path: set.path))
                }
                let (now, correction) = clock.read()
                if correction != 0 { startTime = now }
                applyTable()
                for event in events { handle(event) }
                if mustCheckAll || correction != 0 { for path in members.keys { queue.wake(path) } }
                while let (path, step) = queue.nextStep(at: now) {
                    if let work = work(for: step, at: path) { steps.addTask { await work.perform() } }
                }
                updateGauges()
                mustCheckAll = await sleep(until: queue.nextTime() ?? now + Milliseconds.day, or: wakeUp)
            }
        }
    }

    /// - Returns: Whether the clock has ended the sleep early.
    private func sleep(until time: Int64, or wakeUp: Promise<Void>) async -> Bool {
        guard wakeUp.current == nil else { return false }
        return await JobSleep.$set.withValue(sleeper) {
            await (set.options.clock ?? SystemJobClock()).idle(until: time, resolving: wakeUp) {
                _ = await wakeUp.valueUnlessCancelled()
            }
        }
    }

    private mutating func applyTable() {
        let current = set.table.current
        // The previous promise is resolved only after the change, and nothing would wake the instance for that.
        guard current.replacement !== replacement else { return }
        let entries = current.entries ?? [:]
        replacement = current.replacement
        for path in members.keys.filter({ entries[$0] == nil }) {
            if queue.isBusy(path) { members[path]?.wanted = nil } else { remove(path) }
        }
        for (path, entry) in entries where members[path]?.wanted !== entry {
            members[path, default: Member()].want(entry)
            queue.wake(path)
        }
    }

    private mutating func work(for step: JobQueue<NodePath>.Step, at path: NodePath) -> JobSetStep? {
        guard var member = members[path], let wanted = member.wanted else { return nil }
        if member.needsNewRunner {
            let entry = member.overtaken.take() ?? wanted
            member.runner = makeRunner(for: entry, isReplacement: member.entry != nil)
            member.entry = entry
        }
        guard var runner = member.runner.take() else { return nil }
        members[path] = member
        // At most 100 jobs are polled in a second.
        runner.pollingInterval = max(JobRunner.minimumPollingInterval, Int64(members.count) * 10)
        return JobSetStep(runner: runner, key: wanted.key, body: step == .attempt ? body : nil, inbox: inbox)
    }

    private func makeRunner(for entry: JobTable.Entry, isReplacement: Bool) -> JobRunner {
        let start = max(entry.since, startTime)
        var runner = JobRunner(entry.job, origin: origin, metrics: metrics, startingAt: start)
        runner.scheduleEnd = { [table = set.table] in table.entries?[entry.job.path] == nil ? nil : entry.end }
        // Each schedule reports only the periods between its own start and end.
        if isReplacement { runner.policy.takeOver(at: start) }
        return runner
    }

    private mutating func handle(_ event: JobSetInbox.Event) {
        switch event {
        // The event can belong to an earlier check's watch. During a step, the check that follows it sees the change.
        case .changed(let path): if members[path]?.runner?.watch?.hasEnded == true { queue.wake(path) }
        case .finished(let runner, let outcome): finish(runner, outcome)
        }
    }

    private mutating func finish(_ runner: JobRunner, _ outcome: JobSetStep.Outcome) {
        let path = runner.job.path
        guard var member = members[path], member.wanted != nil else { return remove(path) }
        member.runner = runner
        switch outcome {
        case .checked(let need):
            member.pendingTime = min(need.due ?? need.nextCheck, need.period ?? .max)
            queue.finish(path, with: need)
            runner.watch?.onEnd { [inbox] in inbox.post(.changed(path)) }
            recordState(of: runner)
        case .attempted(let end):
            queue.finish(path, with: JobNeed(nextCheck: end))
        case .failed(let retryTime):
            member.pendingTime = .max
            queue.finish(path, with: JobNeed(nextCheck: retryTime))
            failedJobs.insert(path)
        }
        members[path] = member
        if member.needsNewRunner { queue.wake(path) }
    }

    private mutating func remove(_ path: NodePath) {
        queue.remove(path)
        members[path] = nil
        failedJobs.remove(path)
        pausedJobs.remove(path)
    }

    // MARK: Metrics

    private mutating func recordState(of runner: JobRunner) {
        let path = runner.job.path
        let isPaused = runner.snapshot?.control.value?.pause != nil
        let hasFailed = runner.snapshot?.record.value.map(runner.policy.hasFailed) ?? false
        if isPaused { pausedJobs.insert(path) } else { pausedJobs.remove(path) }
        if hasFailed, !isPaused { failedJobs.insert(path) } else { failedJobs.remove(path) }
    }

    private mutating func updateGauges() {
        gauges.set(.jobs, to: members.count)
        gauges.set(.running, to: queue.attemptCount)
        gauges.set(.waiting, to: queue.readyCount)
        gauges.set(.failed, to: failedJobs.count)
        gauges.set(.paused, to: pausedJobs.count)
    }
}
