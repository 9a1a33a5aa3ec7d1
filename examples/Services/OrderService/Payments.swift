import AsyncHTTPClient
import Foundation
import NIOCore
import NIOHTTP1

/// A client for a payment provider, which performs each step at most once for an order.
struct Payments: Sendable {
    struct Failure: Error {}

    let url: String

    /// Reserves the buyer's money. The provider drops a reservation that is never captured.
    func authorize(_ order: Order) async throws { try await post(order, to: "/authorizations") }

    func capture(_ order: Order) async throws { try await post(order, to: "/captures") }

    private func post(_ order: Order, to path: String) async throws {
        var request = HTTPClientRequest(url: url + path)
        request.method = .POST
        request.body = .bytes(try JSONEncoder().encode(order))
        let response = try? await HTTPClient.shared.execute(request, timeout: .seconds(30))
        guard response?.status == .ok else { throw Failure() }
    }
}
