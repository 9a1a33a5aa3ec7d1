import Subprocess
import TestSupport

/// An executable from this package that was built along with the tests.
struct BuiltProgram {
    let path: String

    init(_ name: String) throws {
        path = try BuildDirectory.path(ofExecutable: name)
    }

    /// Runs the executable and waits for it to exit.
    func run(_ arguments: [String]) async throws -> (status: TerminationStatus, output: String, error: String) {
        let result = try await Subprocess.run(
            .name("env"), arguments: Arguments([path] + arguments), output: .string(limit: 10_000_000),
            error: .string(limit: 1_000_000))
        return (result.terminationStatus, result.standardOutput, result.standardError)
    }
}
