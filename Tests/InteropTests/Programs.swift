import Glibc
import Subprocess
import TestSupport
import Testing

/// The worker programs, which `Tests/Programs/Interop/build` and `Tests/Programs/Interop/build-released` build.
enum Programs {
    struct NotBuilt: Error {
        var reason: String
    }

    private enum Preparation {
        case ready
        case notInstalled(String)
        case failed(NotBuilt)
    }

    static let interop = Repository.root + "/Tests/Programs/Interop"
    private static let build = Repository.root + "/.build/interop"

    /// Each build runs once and is shared by all tests.
    private static let preparation = Task { try await prepare("build") }
    private static let released = Task { try await prepare("build-released") }

    private static func prepare(_ script: String) async throws -> Preparation {
        let result = try await Subprocess.run(
            .name("env"), arguments: [interop + "/" + script], output: .string(limit: 100_000),
            error: .string(limit: 100_000))
        switch result.terminationStatus {
        case .exited(0): return .ready
        case .exited(69): return .notInstalled(result.standardError)
        default: return .failed(NotBuilt(reason: result.standardOutput + result.standardError))
        }
    }

    /// Returns whether to run the tests against other libraries. Always `true` in CI, where a skipped test would go
    /// unnoticed.
    static func areInstalled() async throws -> Bool {
        guard case .notInstalled(let reason) = try await preparation.value, getenv("CI") == nil else { return true }
        print("Skipping the tests with other libraries: \(reason)", terminator: "")
        return false
    }

    /// Returns whether the releases are available. A checkout without Git history cannot build them, so the tests are
    /// skipped even in CI.
    static func areReleasesAvailable() async throws -> Bool {
        guard case .notInstalled(let reason) = try await released.value else { return true }
        print("Skipping the rolling update tests: \(reason)", terminator: "")
        return false
    }

    /// - Throws: ``NotBuilt``.
    static func requireBuilt() async throws { try await require(preparation) }

    /// - Throws: ``NotBuilt``.
    static func requireReleased() async throws { try await require(released) }

    private static func require(_ preparation: Task<Preparation, any Error>) async throws {
        switch try await preparation.value {
        case .ready: return
        case .notInstalled(let reason): throw NotBuilt(reason: reason)
        case .failed(let error): throw error
        }
    }

    /// Returns the command that starts the program, without the worker's arguments.
    static func command(_ program: Worker.Program) throws -> [String] {
        switch program {
        case .ours: return [try BuildDirectory.path(ofExecutable: "interop-worker")]
        case .released(let release): return [Repository.root + "/.build/released/\(release.commit)/interop-worker"]
        case .curator: return [build + "/curator/worker"]
        case .goZookeeper: return [build + "/go-zookeeper"]
        case .kazoo: return [build + "/venv/bin/python", interop + "/kazoo/worker.py"]
        }
    }
}

enum Repository {
    static let root = #filePath.split(separator: "/", omittingEmptySubsequences: false).dropLast(3)
        .joined(separator: "/")
}
