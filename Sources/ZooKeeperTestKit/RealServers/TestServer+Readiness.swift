#if Tools && canImport(Glibc)
import _ZooKeeperMutex

extension TestServer {
    /// Sends a ZooKeeper four-letter command, such as `srvr`, `mntr`, `wchs`, `dump` or `cons`, and returns the
    /// response.
    ///
    /// - Parameters:
    ///   - word: Four ASCII letters.
    ///   - timeout: The time allowed for connecting and receiving the complete response.
    /// - Returns: The server's response, unmodified. It is empty if the server does not recognize the command.
    /// - Throws: `noAnswer` if the server is down, paused or too slow, `invalidConfiguration` if `word` does not
    ///   consist of four letters, or `CancellationError`.
    public func fourLetterWord(_ word: String, timeout: Duration = .seconds(5)) async throws -> String {
        let command = try FourLetterWord(word)
        do {
            return try await send(command, timeout: timeout)
        } catch let error as TestKitError {
            throw TestKitError(error.code, "\(name) did not respond to \(word): \(error.message)", logTail: logTail)
        }
    }

    /// Waits until `process` is serving requests. A different server on the same port does not count.
    func waitUntilServing(_ process: ServerProcess, _ exit: Task<String, Never>) async throws {
        let deadline = ContinuousClock.now + configuration.startTimeout
        while true {
            if process.hasEnded {
                throw exitedEarly(status: await exit.value)
            }
            if await isServing() {
                return
            }
            guard ContinuousClock.now < deadline else {
                throw TestKitError(
                    .notReady,
                    "\(name) started, but was not serving requests within \(configuration.startTimeout)."
                        + (membership == nil ? "" : " A member needs a quorum; start enough other members."),
                    logTail: logTail
                )
            }
            // There is no notification when a server is ready, so poll. A TLS probe costs the server much more.
            try await Task.sleep(for: .milliseconds(configuration.tls == nil ? 10 : 100))
        }
    }

    /// Returns the mode that the server reports (`standalone`, `leader` or `follower`), or `nil` if it is paused or not
    /// serving requests.
    func mode() async -> String? {
        guard let response = try? await send(FourLetterWord("srvr"), timeout: probeTimeout) else {
            return nil
        }
        let lines = response.split(separator: "\n")
        return lines.first { $0.hasPrefix("Mode: ") }.map { String($0.dropFirst("Mode: ".count)) }
    }

    private func isServing() async -> Bool {
        guard await mode() != nil,
            // A different server that has taken the port would respond too, so compare the data directory.
            let settings = try? await send(FourLetterWord("conf"), timeout: probeTimeout)
        else { return false }
        return settings.contains("dataDir=" + (configuration.additionalSettings["dataDir"] ?? files.data))
    }

    /// The timeout for a single probe. It is short because a starting server may accept a connection and never respond.
    /// A server's first TLS handshakes are slow, because they load many classes.
    private var probeTimeout: Duration { configuration.tls == nil ? .milliseconds(500) : .seconds(2) }

    private func send(_ command: FourLetterWord, timeout: Duration) async throws -> String {
        guard let certificates = security.withLock(\.certificates) else {
            return try await command.send(toPort: port, timeout: timeout)
        }
        return try await command.send(toPort: port, using: certificates, timeout: timeout)
    }

    private func exitedEarly(status: String) -> TestKitError {
        let tail = logTail
        if tail.contains("Address already in use") {
            return TestKitError(
                .addressInUse, "Could not start \(name): port \(port) is already in use.", logTail: tail)
        }
        return TestKitError(.exitedEarly, "\(name) exited before it was ready (\(status)).", logTail: tail)
    }
}
#endif
