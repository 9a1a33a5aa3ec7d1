import ArgumentParser
import ExampleSupport

/// Opens an interactive sale.
struct OpenCommand: AsyncParsableCommand, Sendable {
    static let configuration = CommandConfiguration(
        commandName: "open", abstract: "Run an interactive sale, with a web page for each instance, until Ctrl-C.")

    @OptionGroup var options: SaleOptions

    private struct Opened: Report.Event {
        var event = "opened"
        var pages: [String]
        var description: String { "The sale is open: \(pages.joined(separator: "  "))\nPress Ctrl-C to close it." }
    }

    func run() async throws {
        let options = options
        try await untilInterrupted {
            try await options.open { _, _, shops in
                Report(isJSON: options.json).emit(Opened(pages: shops))
                try await untilCancelled()
            }
        }
    }
}
