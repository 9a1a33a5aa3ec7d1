import AsyncHTTPClient
import Foundation
import NIOCore
import NIOHTTP1

/// Simulates many concurrent buyers. Each buyer retries until it gets a response, sending the same order to another
/// instance if one does not respond.
struct LoadGenerator: Sendable {
    /// The result for one buyer.
    enum Outcome: String, Codable, Sendable { case bought, soldOut, changedItsMind, unanswered }

    var buyers: Int
    /// The request timeout, which is longer than the time a buyer waits for a shelf's lock.
    var timeout: Duration
    /// The base URLs of the instances, such as `http://127.0.0.1:8080`.
    var shops: [String]
    /// Called for each response with the status 429.
    var onRejection: @Sendable () -> Void
    /// One buyer in `clicksTwice` submits the order twice, and one in `changesItsMind` does not pay.
    static let oneIn = (clicksTwice: 10, changesItsMind: 20)
    private static let buyersPerClient = 20
    /// How long a buyer keeps trying.
    static let retryTimeout = Duration.seconds(120)

    /// Runs all buyers concurrently.
    ///
    /// - Parameter onOutcome: Called when a buyer finishes.
    /// - Returns: The number of buyers with each outcome.
    func buy(onOutcome: @escaping @Sendable (Outcome) -> Void) async throws -> [Outcome: Int] {
        var configuration = HTTPClient.Configuration(timeout: .init(connect: .seconds(10), read: nil))
        // Allow enough connections that no request waits for one. An HTTP client scans all of its connections for each
        // request, so only a few buyers share a client.
        configuration.connectionPool.concurrentHTTP1ConnectionsPerHostSoftLimit = 2 * Self.buyersPerClient
        // Fail over to the next instance instead of retrying a dead one.
        configuration.connectionPool.retryConnectionEstablishment = false
        let clients = (0...buyers / Self.buyersPerClient).map { [configuration] _ in
            HTTPClient(eventLoopGroupProvider: .singleton, configuration: configuration)
        }
        let outcomes = await withTaskGroup(of: Outcome.self) { group -> [Outcome: Int] in
            for number in 0..<buyers {
                let client = clients[number / Self.buyersPerClient]
                group.addTask {
                    let outcome = await Buyer(
                        number: number, buyerCount: buyers, shops: shops, timeout: TimeAmount(timeout), client: client,
                        onRejection: onRejection
                    ).buy()
                    onOutcome(outcome)
                    return outcome
                }
            }
            return await group.reduce(into: [:]) { $0[$1, default: 0] += 1 }
        }
        for client in clients { try await client.shutdown() }
        return outcomes
    }
}

/// A simulated buyer.
private struct Buyer {
    var number: Int
    /// The total number of buyers.
    var buyerCount: Int
    var shops: [String]
    var timeout: TimeAmount
    var client: HTTPClient
    var onRejection: @Sendable () -> Void

    private static let retriesPerSecond = 200.0

    /// A random delay in seconds, which spreads out the retries of all buyers.
    private var jitter: Double { .random(in: 0...1) * Double(buyerCount) / Self.retriesPerSecond }
    private var changesItsMind: Bool { number % LoadGenerator.oneIn.changesItsMind == 0 }
    private var clicksTwice: Bool { number % LoadGenerator.oneIn.clicksTwice == 1 }

    func buy() async -> LoadGenerator.Outcome {
        let deadline = ContinuousClock.now + LoadGenerator.retryTimeout
        while ContinuousClock.now < deadline, !Task.isCancelled {
            let order = UUID().uuidString
            async let second = clicksTwice ? receipt(order, by: deadline) : nil
            let receipt = await receipt(order, by: deadline)
            _ = await second
            switch receipt?.state {
            case .reserved where changesItsMind: return .changedItsMind
            case .reserved:
                let paid = await post("/orders/\(order)/payment", by: deadline)
                if paid?.state == .paid { return .bought }
            case .paid: return .bought
            case .soldOut: return .soldOut
            case .lapsed: break
            // A reservation may still expire. All waiting buyers receive the same expiry time, so add jitter to spread
            // out their retries.
            case .allReserved:
                try? await Task.sleep(for: .seconds((receipt?.seconds ?? 0) + jitter))
            case nil: return .unanswered
            }
        }
        return .unanswered
    }

    private func receipt(_ order: String, by deadline: ContinuousClock.Instant) async -> Receipt? {
        await post("/orders", body: ["key": order, "buyer": "buyer \(number)"], by: deadline)
    }

    /// Sends the request to each instance in turn until one responds.
    private func post(_ path: String, body: [String: String]? = nil, by deadline: ContinuousClock.Instant) async
        -> Receipt?
    {
        var shop = Int.random(in: shops.indices)
        while ContinuousClock.now < deadline, !Task.isCancelled {
            var request = HTTPClientRequest(url: shops[shop] + path)
            request.method = .POST
            if let body, let data = try? JSONEncoder().encode(body) { request.body = .bytes(data) }
            let response = try? await client.execute(request, timeout: timeout)
            if let response, ![.serviceUnavailable, .tooManyRequests].contains(response.status),
                let bytes = try? await response.body.collect(upTo: 10_000)
            {
                return try? JSONDecoder().decode(Receipt.self, from: Data(bytes.readableBytesView))
            }
            shop = (shop + 1) % shops.count
            let isRejected = response?.status == .tooManyRequests
            if isRejected { onRejection() }
            // Immediate retries would only add to an overload.
            try? await Task.sleep(for: .seconds(isRejected ? 1 + jitter : 0.1))
        }
        return nil
    }
}
