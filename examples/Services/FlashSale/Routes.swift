import Foundation
import Hummingbird
import ServiceLifecycle
import ExampleSupport
import ZooKeeper
import ZooKeeperLocks

/// Returns the shop's HTTP routes.
func router(_ shop: Shop) -> Router<BasicRequestContext> {
    let router = Router()
    router.get("/") { _, _ in
        Response(
            status: .ok,
            headers: [
                .contentType: "text/html; charset=utf-8",
                .contentSecurityPolicy:
                    "default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'; connect-src 'self'",
            ],
            body: .init(byteBuffer: ByteBuffer(bytes: PackageResources.page_html))
        )
    }
    router.get("/events") { _, _ in
        Response(
            status: .ok, headers: [.contentType: "text/event-stream", .cacheControl: "no-store"],
            body: .init { writer in
                for await view in View.changes(of: shop) {
                    let text = String(decoding: try JSONEncoder().encode(view), as: UTF8.self)
                    try await writer.write(ByteBuffer(string: "data: \(text)\n\n"))
                }
                try await writer.finish(nil)
            }
        )
    }
    router.post("/orders") { request, context in
        let body = try await request.decode(as: OrderRequest.self, context: context).validated()
        return try await respond { try await shop.order(body.key, buyer: body.buyer) }
    }
    router.post("/orders/:key/payment") { _, context in
        guard let order = try await shop.store.pay(try context.parameters.require("key")) else {
            throw HTTPError(.notFound, message: "no such order")
        }
        // Respond with 410 if the reservation has expired. The buyer can place a new order.
        return try Receipt(order).response(order.state == .lapsed ? .gone : .ok)
    }
    return router
}

/// The body of a request to buy an item.
private struct OrderRequest: Decodable {
    var key: String
    var buyer: String

    /// - Throws: An `HTTPError` that describes the invalid field.
    func validated() throws -> OrderRequest {
        let isPlain = key.utf8.allSatisfy { $0 == UInt8(ascii: "-") || Character(UnicodeScalar($0)).isHexDigit }
        guard (8...64).contains(key.utf8.count), isPlain else {
            throw HTTPError(
                .badRequest, message: "key must be 8 to 64 characters from 0-9, a-f and -; use a UUID for each order")
        }
        guard (1...80).contains(buyer.count), buyer.utf8.count <= 1000 else {
            throw HTTPError(.badRequest, message: "buyer must be a name of 1 to 80 characters")
        }
        return self
    }
}

/// The response to an order or a payment.
struct Receipt: Codable {
    enum State: String, Codable { case reserved, paid, lapsed, allReserved, soldOut }

    var state: State
    /// For `reserved`, the seconds until the reservation expires. For `allReserved`, the seconds until an item may
    /// become available.
    var seconds: Double?

    fileprivate init(_ state: State, until deadline: Double? = nil) {
        self.state = state
        seconds = deadline.map { max(0, $0 - Date().timeIntervalSince1970) }
    }

    fileprivate init(_ order: Store.Order) {
        switch order.state {
        case .reserved: self.init(.reserved, until: order.payBy)
        case .paid: self.init(.paid)
        case .lapsed: self.init(.lapsed)
        }
    }

    fileprivate func response(_ status: HTTPResponse.Status) throws -> Response {
        Response(
            status: status, headers: [.contentType: "application/json"],
            body: .init(byteBuffer: ByteBuffer(bytes: try JSONEncoder().encode(self))))
    }
}

private func respond(_ order: () async throws -> Shop.OrderResult) async throws -> Response {
    do {
        switch try await order() {
        case .reserved(let order): return try Receipt(order).response(.created)
        case .known(let order): return try Receipt(order).response(order.state == .lapsed ? .gone : .ok)
        case .allReserved(let deadline): return try Receipt(.allReserved, until: deadline).response(.conflict)
        case .soldOut: return try Receipt(.soldOut).response(.conflict)
        }
    } catch is Store.StaleToken {
        throw retryLater("this instance lost the lock and its write was rejected; retry the order")
    } catch let error as LockError {
        switch error.category {
        // In this shop, 409 means that the item is sold out, so a long queue is reported as a reason to slow down.
        case .busy, .overloaded: throw retryLater("\(error)", status: .tooManyRequests)
        case .unavailable, .shuttingDown, .cancelled, .lost: throw retryLater("\(error)")
        default: throw error
        }
    } catch is CancellationError {
        throw retryLater("interrupted")
    }
}

/// Returns the error for a request that may succeed later or on another instance. The browser resends the same order.
private func retryLater(_ message: String, status: HTTPResponse.Status = .serviceUnavailable) -> HTTPError {
    HTTPError(status, headers: [.retryAfter: "1"], message: message)
}
