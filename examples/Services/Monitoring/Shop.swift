import Hummingbird
import ServiceLifecycle
import Synchronization
import ZooKeeper
import ZooKeeperLocks

/// A service with a keyed lock, an election and a scheduled job. Its routes can make the lock and the job misbehave.
final class Shop: Sendable {
    private struct ReportError: Error {}

    /// Stands in for work that only the leader does.
    private struct Scheduler: Service {
        func run() async throws { try await gracefulShutdown() }
    }

    private let client: ZooKeeperClient
    private let orders: KeyedLock
    private let isReportBroken = Atomic(false)

    init(_ client: ZooKeeperClient) throws {
        self.client = client
        orders = try client.keyedLock("/shop/orders", options: .init(label: "shop", metricsName: "orders"))
    }

    /// The services to run alongside the HTTP server, starting with the client that the others depend on.
    func services() throws -> [any Service] {
        let election = try client.election("/shop/scheduler")
        let report = try client.schedule("/shop/report", every: .seconds(30))
        let invoices = try client.jobSet("/shop/invoices")
        try invoices.setSchedules(["acme": .every(.seconds(30))])
        return [
            client, election.service { Scheduler() }, invoices.service { _, _, _ in },
            report.service { [self] _, _ in if isReportBroken.load(ordering: .relaxed) { throw ReportError() } },
        ]
    }

    func router(_ metrics: PrometheusMetrics) -> Router<BasicRequestContext> {
        let router = Router()
        router.get("/metrics") { _, _ in metrics.text }
        router.get("/ready") { [client] _, _ in
            (try? await client.checkReadiness(timeout: .seconds(1))) == nil
                ? HTTPResponse.Status.serviceUnavailable : .ok
        }
        router.post("/orders/:id") { [orders] request, context in
            let id = try context.parameters.require("id")
            let seconds = request.uri.queryParameters.get("seconds", as: UInt16.self) ?? 0
            do {
                try await Owner.withLabel("request \(context.id)") {
                    try await orders.withLock(id, timeout: .seconds(5)) { _ in
                        try await Task.sleep(for: .seconds(seconds))
                    }
                }
                return HTTPResponse.Status.ok
            } catch let error as LockError {
                switch error.category {
                case .busy: throw HTTPError(.conflict, message: "\(error)")
                case .overloaded: throw HTTPError(.tooManyRequests, message: "\(error)")
                case .invalidUse: throw HTTPError(.badRequest, message: "\(error)")
                case .misconfigured: throw error
                default: throw HTTPError(.serviceUnavailable, message: "\(error)")
                }
            } catch is CancellationError {
                throw HTTPError(.serviceUnavailable, message: "this instance is shutting down")
            }
        }
        for (method, isBroken) in [(HTTPRequest.Method.put, true), (.delete, false)] {
            router.on("/report/fault", method: method) { [self] _, _ in
                isReportBroken.store(isBroken, ordering: .relaxed)
                return HTTPResponse.Status.noContent
            }
        }
        return router
    }
}
