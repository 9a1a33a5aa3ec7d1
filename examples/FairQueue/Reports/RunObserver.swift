/// Passes events to the report and records them for the final check.
struct RunObserver: Sendable {
    private let plan: Plan
    private var report: any Report
    private var history = History()
    private var start: Message.Start?

    /// Handles messages until the stream ends.
    static func watch(_ messages: AsyncStream<Message>, for plan: Plan, _ report: any Report) async -> RunObserver {
        var observer = RunObserver(plan: plan, report: report)
        for await message in messages { observer.handle(message) }
        return observer
    }

    private init(plan: Plan, report: any Report) {
        self.plan = plan
        self.report = report
    }

    private mutating func handle(_ message: Message) {
        switch message {
        case .stage(let stage):
            if case .running(let start) = stage { self.start = start }
            report.show(stage)
        case .event(let event):
            if let entry = history.add(event) { report.show(entry) }
        case .ensemble(let event):
            history.add(event)
            report.show(event)
        case .tick:
            report.refresh()
        }
    }

    /// Checks the run and displays the result. Returns `nil` if the run never started.
    func end(_ interruption: ContinuousClock.Instant?) -> Summary? {
        let summary = start.map { start in
            Summary(
                history,
                of: plan,
                recoveryBound: start.recoveryBound,
                start: start.instant,
                interruption: interruption
            )
        }
        var report = report
        report.end(summary)
        return summary
    }
}
