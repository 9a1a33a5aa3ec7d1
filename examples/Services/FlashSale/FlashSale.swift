import ArgumentParser

@main
struct FlashSale: AsyncParsableCommand, Sendable {
    static let configuration = CommandConfiguration(
        commandName: "flash-sale",
        abstract: "A shop that sells limited stock from several concurrent instances.",
        discussion: """
            Without a subcommand, opens an interactive sale with a live web page. `flash-sale load` simulates many \
            buyers, kills one instance, suspends another, and counts what was sold.
            """,
        subcommands: [OpenCommand.self, LoadCommand.self, InstanceCommand.self],
        defaultSubcommand: OpenCommand.self
    )
}
