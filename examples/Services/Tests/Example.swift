import Foundation
import Subprocess
import SystemPackage
import Testing

/// Runs one of the example executables as a user would.
struct Example {
    let path: FilePath
    /// The package's root directory.
    static let package = URL(filePath: #filePath).deletingLastPathComponent().deletingLastPathComponent().path

    init(_ name: String) throws {
        // The examples are built into the same directory as the test executable.
        let folder = try FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/exe")
        path = FilePath(folder).removingLastComponent().appending(name)
        try #require(FileManager.default.fileExists(atPath: path.string), "\(path) is not built")
    }

    struct Outcome {
        var status: TerminationStatus
        /// The JSON events that the example printed, one per line.
        var events: [[String: Any]]

        /// The last event, which contains the overall result.
        var verdict: [String: Any] { events.last ?? [:] }
        func number(_ key: String) -> Int? { verdict[key] as? Int }
    }

    func run(_ arguments: String...) async throws -> Outcome { try await run(arguments) }

    /// Runs the example to completion.
    func run(_ arguments: [String]) async throws -> Outcome {
        let start = ContinuousClock.now
        let result = try await Subprocess.run(
            .path(path), arguments: Arguments(arguments + ["--json"]), output: .string(limit: 1_000_000),
            error: .string(limit: 1_000_000))
        print(path.lastComponent?.string ?? "", arguments.joined(separator: " "), "took", .now - start)
        let events = result.standardOutput.split(separator: "\n").compactMap {
            try? JSONSerialization.jsonObject(with: Data($0.utf8)) as? [String: Any]
        }
        if events.isEmpty { Issue.record("the example printed no events; standard error: \(result.standardError)") }
        return Outcome(status: result.terminationStatus, events: events)
    }

    /// Starts the example, runs `body` with the addresses from its first event, and then stops it with SIGINT.
    func serving<R: Sendable>(
        _ arguments: [String], _ body: @escaping @Sendable (_ addresses: [String]) async throws -> R
    ) async throws -> R {
        var options = PlatformOptions()
        options.teardownSequence = [.gracefulShutDown(allowedDurationToNextStep: .seconds(20))]
        let result = try await Subprocess.run(
            .path(path), arguments: Arguments(arguments + ["--json"]), platformOptions: options, input: .none,
            output: .sequence,
            error: .currentStandardError
        ) { execution in
            var result: R?
            for try await line in execution.standardOutput.strings() where result == nil {
                let opened = try JSONDecoder().decode(Opened.self, from: Data(line.utf8))
                result = try await body(opened.pages ?? opened.instances ?? [])
                try execution.send(signal: .interrupt)
            }
            guard let result else { throw ExitedEarly() }
            return result
        }
        #expect(result.terminationStatus == .exited(130))
        return result.closureResult
    }

    private struct Opened: Decodable {
        var pages: [String]?
        var instances: [String]?
    }

    /// The example exited before it started serving.
    struct ExitedEarly: Error {}
}
