import Foundation
import HTTPTypes
import Hummingbird
import NIOCore
import ExampleSupport
import ZooKeeper

/// The service's HTTP routes, which `openapi.yaml` describes.
struct Routes: Sendable {
    var manager: ClaimManager
    var store: LockStore
    var metrics: ServiceMetrics
    var limits: ClaimManager.Limits
    var forwarder: Forwarder
    /// User names, keyed by bearer token. If this is empty, authentication is off.
    var users: [String: String]

    func router() -> Router<Context> {
        let router = Router(context: Context.self)
        router.get("/health") { _, _ in
            let isConnected = store.client.state == .connected
            guard await manager.isShuttingDown else {
                return try json(isConnected ? .ok : .serviceUnavailable, ["connected": isConnected])
            }
            return try json(.serviceUnavailable, ["connected": isConnected, "shuttingDown": true])
        }
        let readiness = Readiness(client: store.client)
        router.get("/ready") { _, _ in
            let isReady = await manager.isShuttingDown ? false : await readiness.check()
            return try json(isReady ? .ok : .serviceUnavailable, ["ready": isReady])
        }
        router.get("/metrics") { _, _ in
            let (waiting, held) = await manager.counts
            let text = metrics.text(
                waiting: waiting, held: held, longPolls: await manager.longPolls,
                isConnected: store.client.state == .connected)
            return Response(
                status: .ok, headers: [.contentType: "text/plain; version=0.0.4"],
                body: .init(byteBuffer: ByteBuffer(string: text)))
        }
        router.get("/openapi.yaml") { _, _ in
            Response(
                status: .ok, headers: [.contentType: "application/yaml"],
                body: .init(byteBuffer: ByteBuffer(bytes: PackageResources.openapi_yaml)))
        }
        let locks = router.group("/v1/locks/:lock").add(middleware: BearerAuthenticator(users: users))
        locks.get { _, context in
            let lock = try context.lock
            return try await mappingErrors { try json(.ok, LockResponse(lock, try await store.queue(of: lock))) }
        }
        locks.post("/claims") { request, context in try await enter(request, context) }
        locks.get("/claims/:claim") { request, context in
            let wait = try seconds("wait", in: request, 0...limits.wait) ?? 0
            return try await polling(for: wait, context) {
                try await route(request, context, wait: wait) { key in
                    try json(.ok, ClaimResponse(try await manager.claim(key, wait: .seconds(wait))))
                }
            }
        }
        locks.delete("/claims/:claim") { request, context in
            try await route(request, context) { key in
                try await manager.release(key)
                return Response(status: .noContent)
            }
        }
        rejectMethods("/health", "/ready", "/metrics", "/openapi.yaml", "/v1/locks/:lock", except: [.get], in: router)
        rejectMethods("/v1/locks/:lock/claims", except: [.post], in: router)
        rejectMethods("/v1/locks/:lock/claims/:claim", except: [.get, .delete], in: router)
        return router
    }

    private func rejectMethods(_ paths: RouterPath..., except methods: [HTTPRequest.Method], in router: Router<Context>)
    {
        let others = ["GET", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "TRACE", "QUERY"]
            .compactMap(HTTPRequest.Method.init(rawValue:)).filter { !methods.contains($0) }
        let allowed = methods.map(\.rawValue).joined(separator: ", ")
        for path in paths {
            for method in others {
                router.on(path, method: method) { _, _ -> Response in
                    throw HTTPError(
                        .methodNotAllowed, headers: [.allow: allowed], message: "method not allowed: use \(allowed)")
                }
            }
        }
    }

    private func enter(_ request: Request, _ context: Context) async throws -> Response {
        let lock = try context.lock
        let wait = try seconds("wait", in: request, 0...limits.wait) ?? 0
        let body: ClaimRequest
        do {
            body = try await request.decode(as: ClaimRequest.self, context: context)
        } catch is NIOTooManyBytesError {
            throw HTTPError(.contentTooLarge, message: "the body must not exceed \(context.maxUploadSize) bytes")
        }
        let lifetime = body.lifetime ?? 10
        guard limits.lifetime.contains(lifetime) else {
            throw HTTPError(
                .badRequest,
                message:
                    "lifetime must be between \(limits.lifetime.lowerBound) and \(limits.lifetime.upperBound) seconds")
        }
        let owner = body.owner ?? context.user
        guard owner.count <= 200, owner.utf8.count <= 2000 else {
            throw HTTPError(.badRequest, message: "owner must not exceed 200 characters")
        }
        return try await polling(for: wait, context) {
            try await mappingErrors {
                // Always wait briefly. A free lock is granted within that time, which saves the client a request.
                let claim = try await manager.enter(
                    lock, owner: owner, user: context.user, lifetime: .seconds(lifetime), wait: .seconds(max(wait, 0.2))
                )
                return try json(.created, ClaimResponse(claim, withSecret: true))
            }
        }
    }

    /// Runs `respond`, and cancels it if the client of a long poll disconnects. Other requests run to completion, because
    /// some clients close their half of the connection as soon as they have sent a request.
    private func polling(
        for wait: Double, _ context: Context, _ respond: @escaping @Sendable () async throws -> Response
    ) async throws -> Response {
        guard wait > 0 else { return try await respond() }
        return try await DisconnectDetector.cancelOnDisconnect(of: context.channel, respond)
    }

    /// Calls `respond` if this instance owns the claim. Otherwise it forwards the request to the owner.
    private func route(
        _ request: Request, _ context: Context, wait: Double = 0, _ respond: (Claim.Key) async throws -> Response
    ) async throws -> Response {
        let lock = try context.lock
        let id = try context.parameters.require("claim")
        guard let secret = request.headers[.claimSecret], !secret.isEmpty else {
            throw HTTPError(
                .badRequest, message: "the header Claim-Secret is missing: send the secret that came with the claim")
        }
        let instance = id.prefix { $0 != "." }
        return try await mappingErrors {
            if instance == manager.instance { return try await respond(Claim.Key(lock: lock, id: id, secret: secret)) }
            return try await forwarder.forward(request, to: String(instance), isLongPoll: wait > 0)
        }
    }

    private func mappingErrors(_ body: () async throws -> Response) async throws -> Response {
        do {
            return try await body()
        } catch let error as ClaimManager.RequestError {
            throw error.httpError
        } catch let error as ZooKeeperError {
            throw HTTPError(.serviceUnavailable, headers: [.retryAfter: "1"], message: "\(error)")
        }
    }

    private func seconds(_ name: String, in request: Request, _ range: ClosedRange<Double>) throws -> Double? {
        let query = request.uri.queryParameters
        guard let key = try spelling(of: name, among: query.map { String($0.key) }), let text = query[key[...]] else {
            return nil
        }
        guard let seconds = Double(text), range.contains(seconds) else {
            throw HTTPError(
                .badRequest, message: "\(name) must be between \(range.lowerBound) and \(range.upperBound) seconds")
        }
        return seconds
    }
}
