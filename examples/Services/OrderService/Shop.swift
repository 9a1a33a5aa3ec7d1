import Hummingbird
import NIOCore
import ZooKeeperLocks

/// The HTTP routes. Each product has its own lock.
struct Shop: Sendable {
    let products: KeyedLock
    let store: Store
    let payments: Payments

    var router: Router<BasicRequestContext> {
        let router = Router()
        router.add(middleware: StatusMiddleware())
        router.put("/products/:sku/orders/:id") { _, context in
            let id = try context.parameters.require("id")
            guard id.utf8.count <= 100 else {
                throw HTTPError(.badRequest, message: "an order ID has at most 100 bytes")
            }
            return try await place(Order(sku: context.parameters.require("sku"), id: id))
        }
        router.get("/products/:sku/orders") { _, context in try await export(product(in: context)) }
        return router
    }

    private func product(in context: BasicRequestContext) async throws -> String {
        let sku = try context.parameters.require("sku")
        guard try await store.hasProduct(sku) else { throw Store.UnknownProduct() }
        return sku
    }

    func place(_ order: Order) async throws -> HTTPResponse.Status {
        try await products.withLock(order.sku, timeout: .seconds(2)) { lease in
            switch try await store.check(order, token: lease.fencingToken) {
            case .alreadyOrdered: return .ok
            case .soldOut: return .gone
            case .inStock:
                try await payments.authorize(order)
                try await store.sell(order, token: lease.fencingToken)
                return .created
            }
        }
    }

    func export(_ sku: String) async throws -> Response {
        let lease = try await products.acquire(sku, timeout: .seconds(2))
        let body = ResponseBody { writer in
            try await lease.runAndRelease { @concurrent _ in
                var page = try await store.orders(of: sku, after: "")
                while let last = page.last {
                    try await writer.write(ByteBuffer(string: page.joined(separator: "\n") + "\n"))
                    page = try await store.orders(of: sku, after: last)
                }
            }
            try await writer.finish(nil)
        }
        return Response(status: .ok, body: body)
    }
}
