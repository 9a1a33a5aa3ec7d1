import _ZooKeeperToolArguments

/// Displays the progress and result of a run.
protocol Report: Sendable {
    /// How often to redraw elapsed times, or `nil` if the report does not need to be refreshed.
    var refreshInterval: Duration? { get }
    /// Whether the report needs exclusive use of the terminal.
    var ownsScreen: Bool { get }
    /// Restores the terminal when the process must exit without calling ``end(_:)``.
    var abort: @Sendable () -> Void { get }

    mutating func show(_ stage: Message.Stage)
    mutating func show(_ entry: History.Entry)
    mutating func show(_ event: EnsembleEvent)
    mutating func refresh()
    /// - Parameter summary: The result, or `nil` if the run could not start.
    mutating func end(_ summary: Summary?)
}

extension Report {
    var refreshInterval: Duration? { nil }
    var ownsScreen: Bool { false }
    var abort: @Sendable () -> Void { {} }
    mutating func refresh() {}
}

extension Options {
    /// The report format that suits the options and the kind of standard output.
    var report: any Report {
        if json { return JSONReport() }
        return Terminal.canRedraw ? LiveReport(plan) : PlainReport()
    }
}
