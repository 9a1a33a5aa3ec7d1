import Foundation
import Hummingbird
import ServiceLifecycle
import Stage
import ZooKeeper
import ZooKeeperLocks

/// What the shop answers, over HTTP.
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
        let wish = try await request.decode(as: Wish.self, context: context).checked()
        return try await answering { try await shop.order(wish.key, buyer: wish.buyer) }
    }
    router.post("/orders/:key/payment") { _, context in
        guard let order = try await shop.store.pay(try context.parameters.require("key")) else {
            throw HTTPError(.notFound, message: "no such order")
        }
        // Too late for this order; a new one may have more luck.
        return try Receipt(order).response(order.state == .lapsed ? .gone : .ok)
    }
    return router
}

/// What a browser sends to buy a piece.
private struct Wish: Decodable {
    var key: String
    var buyer: String

    /// - Throws: `HTTPError` that says what is wrong.
    func checked() throws -> Wish {
        let isPlain = key.utf8.allSatisfy { $0 == UInt8(ascii: "-") || Character(UnicodeScalar($0)).isHexDigit }
        guard (8...64).contains(key.utf8.count), isPlain else {
            throw HTTPError(
                .badRequest, message: "key: 8 to 64 of the characters 0-9, a-f and -; use a UUID for each order")
        }
        guard (1...80).contains(buyer.count), buyer.utf8.count <= 1000 else {
            throw HTTPError(.badRequest, message: "buyer: a name of up to 80 characters")
        }
        return self
    }
}

/// What a buyer is told.
struct Receipt: Codable {
    enum State: String, Codable { case reserved, paid, lapsed, allReserved, soldOut }

    var state: State
    /// Seconds until the piece goes to somebody else, if it is reserved; if all are, until one may come back.
    var seconds: Double?

    fileprivate init(_ state: State, until moment: Double? = nil) {
        self.state = state
        seconds = moment.map { max(0, $0 - Date().timeIntervalSince1970) }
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

private func answering(_ order: () async throws -> Shop.Answer) async throws -> Response {
    do {
        switch try await order() {
        case .reserved(let order): return try Receipt(order).response(.created)
        case .known(let order): return try Receipt(order).response(order.state == .lapsed ? .gone : .ok)
        case .allReserved(let moment): return try Receipt(.allReserved, until: moment).response(.conflict)
        case .soldOut: return try Receipt(.soldOut).response(.conflict)
        }
    } catch is Store.Refused {
        throw later("this instance has lost the lock, and the next one has been here")
    } catch let error as LockError {
        throw later("\(error)")
    } catch is CancellationError {
        throw later("interrupted")
    }
}

/// For what may work at another instance, or in a moment. The browser sends the same order again.
private func later(_ message: String) -> HTTPError {
    HTTPError(.serviceUnavailable, headers: [.retryAfter: "1"], message: message)
}
