import Testing

/// Runs the linked tests, as the entry point that SwiftPM generates does.
@main struct EntryPoint {
    static func main() async { await Testing.__swiftPMEntryPoint() as Never }
}
