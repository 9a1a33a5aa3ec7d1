#if Tools && canImport(Glibc)
import Subprocess

/// Runs the `openssl` command.
enum OpenSSLCommand {
    /// Runs the command in `directory`, and returns its standard output.
    ///
    /// - Throws: `spawnFailed` if the command is missing or fails, or `CancellationError`.
    @discardableResult
    static func run(_ arguments: [String], in directory: String) async throws -> String {
        let script = #"cd -- "$1" && shift && exec openssl "$@""#
        let reason: String
        do {
            let result = try await Subprocess.run(
                .name("sh"), arguments: Arguments(["-c", script, "zookeeper-testkit-openssl", directory] + arguments),
                output: .string(limit: 1 << 20), error: .string(limit: 1 << 20))
            if result.terminationStatus.isSuccess { return result.standardOutput }
            reason = result.standardError.trimmed
        } catch {
            reason = "\(error)"
        }
        try Task.checkCancellation()
        throw TestKitError(
            .spawnFailed,
            "Could not run `openssl \(arguments[0])` in \(directory): \(reason). If the command is missing, run "
                + "`apt-get install openssl`.")
    }

    /// Sends `text` to a TLS port on 127.0.0.1 without verifying the server's certificate.
    ///
    /// - Returns: The response, or `nil` if there is none within `timeout` or the task is cancelled.
    static func send(
        _ text: String, toPort port: Int, presenting certificate: TestCertificateAuthority.Certificate?,
        timeout: Duration
    ) async -> String? {
        let arguments =
            ["s_client", "-quiet", "-no-CAfile", "-no-CApath", "-connect", "127.0.0.1:\(port)"]
            + (certificate.map { ["-cert", $0.combinedFile] } ?? [])
        return await withTaskGroup(of: String?.self) { group in
            group.addTask {
                // Ignore the exit status, which reports an error if the server closes without a TLS alert.
                let result = try? await Subprocess.run(
                    .name("openssl"), arguments: Arguments(arguments), input: .string(text),
                    output: .string(limit: 1 << 24), error: .discarded)
                return result.flatMap { $0.standardOutput.isEmpty ? nil : $0.standardOutput }
            }
            group.addTask {
                try? await Task.sleep(for: timeout)
                return nil
            }
            defer { group.cancelAll() }
            return await group.next() ?? nil
        }
    }
}
#endif
