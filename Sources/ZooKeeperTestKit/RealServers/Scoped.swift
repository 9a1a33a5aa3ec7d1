#if Tools && canImport(Glibc)
/// A server or ensemble whose lifetime is limited to a closure.
protocol Scoped: AnyObject, Sendable {
    /// Starts every server that is not running, and returns once they are serving requests.
    func startServers() async throws
    /// Permanently shuts down all servers and removes their directories, even if the task is cancelled.
    func end() async throws(TestKitError)
}

extension TestServer: Scoped {
    func startServers() async throws {
        try await prepareCertificates()
        try await restart()
    }
}

extension TestEnsemble: Scoped {
    func startServers() async throws {
        try await prepareCertificates()
        try await start()
    }
}

extension Scoped {
    /// Starts the instance that `make` creates. If another process has taken one of its ports, retries with a new
    /// instance on different ports, for up to five attempts in total.
    static func started(_ make: @Sendable () async throws -> Self) async throws -> Self {
        var attempt = 1
        while true {
            try Task.checkCancellation()
            let new = try await make()
            do {
                try await new.startServers()
                return new
            } catch {
                try? await new.end()
                guard (error as? TestKitError)?.code == .addressInUse, attempt < 5 else { throw error }
                attempt += 1
            }
        }
    }

    /// Runs `body` and always calls ``end()`` afterwards.
    func ending<R>(
        isolation: isolated (any Actor)? = #isolation,
        after body: (Self) async throws -> sending R
    ) async throws -> sending R {
        let result: R
        do {
            result = try await body(self)
        } catch {
            // Ignore a clean-up error, because the error from `body` is more useful.
            try? await end()
            throw error
        }
        try await end()
        return result
    }
}
#endif
