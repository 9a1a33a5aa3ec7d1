import AsyncHTTPClient
import HTTPTypes
import Hummingbird
import NIOCore
import NIOHTTP1
import ServiceLifecycle
import ZooKeeper

/// Forwards a request to the instance that owns the claim, so that clients can contact any instance.
struct Forwarder: Sendable {
    var store: LockStore
    var instance: String

    /// Cancelling the task closes the connection to the other instance, which is how it learns of a client's disconnect.
    func forward(_ request: Request, to other: String, isLongPoll: Bool) async throws -> Response {
        guard isName(other) else { throw ClaimManager.RequestError.unknown }
        // Never forward twice. This request reached the wrong instance, because the claim's owner advertises this
        // instance's address or used it until recently.
        guard request.headers[.forwardedBy] == nil else { throw unreachable }
        guard let address = try await store.address(of: other) else {
            throw HTTPError(
                .notFound,
                message:
                    "no such claim: if there was one, its instance has stopped and the lock passes to other clients; claim it again"
            )
        }
        let url = address + request.uri.string
        guard isLongPoll else { return try await send(request, to: url) }
        do {
            return try await cancelWhenGracefulShutdown { try await send(request, to: url) }
        } catch  where Task.isShuttingDownGracefully && !Task.isCancelled {
            // A shutdown does not wait for long polls. Repeating the request without `wait` gives the client an ordinary
            // response, and shows the other instance that the client has not disconnected.
            return try await send(request, to: address + request.uri.path)
        }
    }

    private func send(_ request: Request, to url: String) async throws -> Response {
        var outgoing = HTTPClientRequest(url: url)
        outgoing.method = HTTPMethod(rawValue: request.method.rawValue)
        for name in [HTTPField.Name.authorization, .claimSecret, .contentType] {
            if let value = request.headers[name] { outgoing.headers.add(name: name.rawName, value: value) }
        }
        outgoing.headers.add(name: HTTPField.Name.forwardedBy.rawName, value: instance)
        do {
            let response = try await HTTPClient.longPolling.execute(outgoing, timeout: .seconds(70))
            let body = try await response.body.collect(upTo: 100_000)
            var headers: HTTPFields = [.contentType: "application/json"]
            for name in [HTTPField.Name.cacheControl, .retryAfter, .wwwAuthenticate] {
                headers[name] = response.headers.first(name: name.rawName)
            }
            return Response(
                status: .init(code: Int(response.status.code)), headers: headers, body: .init(byteBuffer: body))
        } catch  where !(error is CancellationError) {
            throw unreachable
        }
    }

    /// The error for an instance that is slow, or that died less than one session timeout ago.
    private var unreachable: HTTPError {
        HTTPError(
            .badGateway, headers: [.retryAfter: "1"],
            message:
                "the instance that owns the claim is not responding, but may still hold the lock: retry the request")
    }

    private func isName(_ text: String) -> Bool { !text.isEmpty && text.utf8.count <= 40 && !text.contains("/") }
}
