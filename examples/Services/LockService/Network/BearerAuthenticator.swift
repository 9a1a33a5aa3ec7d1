import Foundation
import HTTPTypes
import Hummingbird
import NIOCore

/// The per-request context.
struct Context: RequestContext {
    var coreContext: CoreRequestContextStorage
    /// The authenticated user. If authentication is off, all requests share this default.
    var user = "anybody"
    /// The connection that the request arrived on.
    let channel: any Channel

    init(source: ApplicationRequestContextSource) {
        coreContext = .init(source: source)
        channel = source.channel
    }

    /// The maximum body size in bytes, which is enough for every valid request.
    var maxUploadSize: Int { 4096 }

    /// The name of the lock in the path.
    ///
    /// - Throws: `HTTPError` if the name is not a valid lock name.
    var lock: String {
        get throws {
            // Many HTTP clients percent-encode ":" and "@".
            let name = try parameters.require("lock").removingPercentEncoding ?? ""
            let isPlain = name.utf8.allSatisfy {
                UInt8(ascii: "a")...UInt8(ascii: "z") ~= $0 || UInt8(ascii: "A")...UInt8(ascii: "Z") ~= $0
                    || UInt8(ascii: "0")...UInt8(ascii: "9") ~= $0 || "-_.:@".utf8.contains($0)
            }
            guard (1...100).contains(name.utf8.count), isPlain, name != ".", name != ".." else {
                throw HTTPError(
                    .badRequest,
                    message:
                        "invalid lock name: use 1 to 100 ASCII letters, digits and - _ . : @, but not . or .. alone")
            }
            return name
        }
    }
}

/// Requires a valid bearer token, if any are configured, and records its user in the context.
struct BearerAuthenticator: RouterMiddleware {
    /// User names, keyed by bearer token.
    var users: [String: String]

    @concurrent func handle(
        _ request: Request, context: Context, next: @concurrent (Request, Context) async throws -> Response
    ) async throws -> Response {
        guard !users.isEmpty else { return try await next(request, context) }
        let credentials = request.headers[.authorization]?.split(separator: " ", maxSplits: 1) ?? []
        guard credentials.count == 2, credentials[0].lowercased() == "bearer", let user = users[String(credentials[1])]
        else {
            throw HTTPError(
                .unauthorized, headers: [.wwwAuthenticate: "Bearer"],
                message: "missing or invalid bearer token: send the header Authorization: Bearer <token>")
        }
        var context = context
        context.user = user
        return try await next(request, context)
    }
}

extension HTTPField.Name {
    static let claimSecret = HTTPField.Name("Claim-Secret") ?? .authorization
    /// Set by an instance that forwards a request, so that the request is forwarded only once.
    static let forwardedBy = HTTPField.Name("Forwarded-By") ?? .via
}
