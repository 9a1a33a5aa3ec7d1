import Subprocess

/// Runs shell scripts that invoke `zklock`.
enum Shell {
    /// Runs `script` to completion, with `ZKLOCK` and `ZKLOCK_SERVERS` in its environment.
    static func run(_ shell: String, _ script: String, _ zklock: Zklock) async throws -> Zklock.RunResult {
        let start = ContinuousClock.now
        let result = try await Subprocess.run(
            .name("env"),
            arguments: .init(zklock.environment + [shell, "-c", script]), input: .none,
            output: .string(limit: 1_000_000), error: .string(limit: 1_000_000))
        let status: Int32 =
            switch result.terminationStatus {
            case .exited(let code): code
            case .signaled(let signal): 128 + signal
            }
        return Zklock.RunResult(
            status: status, output: result.standardOutput, error: result.standardError, elapsed: .now - start)
    }
}
