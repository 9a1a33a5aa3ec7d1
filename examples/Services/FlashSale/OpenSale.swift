import ExampleSupport

extension SaleOptions {
    /// Sets up the servers and the database, starts each instance in a child process, and runs `body` once all
    /// instances are listening.
    ///
    /// - Parameter body: Receives the sale, the processes and their addresses.
    func open<R: Sendable>(
        _ body: @escaping @Sendable (Sale, ProcessPool, _ shops: [String]) async throws -> R
    ) async throws -> R {
        try await environment.with { environment in
            let sale = sale(at: environment)
            try Store.prepare(sale)
            let assignments = (0..<instances).map { index in
                InstanceAssignment(sale: sale, number: index + 1, port: port == 0 ? 0 : port + index)
            }
            return try await ProcessPool.with("instance", assignments) { processes, ports in
                try await body(sale, processes, try await processes.addresses(by: ports))
            }
        }
    }
}
