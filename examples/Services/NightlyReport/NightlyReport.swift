import ArgumentParser

@main
struct NightlyReport: AsyncParsableCommand, Sendable {
    static let configuration = CommandConfiguration(
        commandName: "nightly-report",
        abstract: "Runs a job once, although every instance has the same schedule.",
        discussion: "Without a subcommand, runs the report. `nightly-report cache` rebuilds a cache under load.",
        subcommands: [ReportCommand.self, CacheCommand.self, InstanceCommand.self],
        defaultSubcommand: ReportCommand.self
    )
}
