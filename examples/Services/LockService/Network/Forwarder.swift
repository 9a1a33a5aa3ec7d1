import AsyncHTTPClient
import HTTPTypes
import Hummingbird
import NIOCore
import NIOHTTP1
import ServiceLifecycle
import ZooKeeper

/// Passes requests on to the instance that has the claim, so that clients may ask any of them.
struct Forwarder: Sendable {
    var store: LockStore
    var instance: String

    /// Cancelling the task closes the connection to the other instance, which is how it learns of a client's disconnect.
    func forward(_ request: Request, to other: String, isLongPoll: Bool) async throws -> Response {
        guard isName(other) else { throw ClaimDesk.Refusal.unknown }
        // Somebody who advertises this instance's address, or had it until a moment ago.
        guard request.headers[.forwardedBy] == nil else { throw unreachable }
        guard let address = try await store.address(of: other) else {
            throw HTTPError(
                .notFound,
                message:
                    "no such claim: if there was one, the instance that had it is gone, and others get the lock; claim it again"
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
            let response = try await HTTPClient.patient.execute(outgoing, timeout: .seconds(70))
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

    /// It may be slow, or dead for less than a session timeout.
    private var unreachable: HTTPError {
        HTTPError(
            .badGateway, headers: [.retryAfter: "1"],
            message: "the instance that has the claim does not answer: it may still hold the lock; ask again")
    }

    private func isName(_ text: String) -> Bool { !text.isEmpty && text.utf8.count <= 40 && !text.contains("/") }
}
