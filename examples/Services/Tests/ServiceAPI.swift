import AsyncHTTPClient
import Foundation
import NIOCore
import NIOHTTP1
import Testing

@testable import lock_service

/// The HTTP interface of one lock-service instance.
struct ServiceAPI: Sendable {
    var address: String

    struct Reply: Sendable {
        var status: UInt
        var text: String

        var claim: ClaimResponse? { try? JSONDecoder().decode(ClaimResponse.self, from: Data(text.utf8)) }
    }

    /// A claim, with what its client needs to reach it.
    struct Ticket: Sendable {
        var lock: String
        var id: String
        var secret: String
    }

    func send(_ method: HTTPMethod, _ path: String, secret: String? = nil, body: String? = nil) async throws -> Reply {
        var request = HTTPClientRequest(url: address + path)
        request.method = method
        if let secret { request.headers.add(name: "Claim-Secret", value: secret) }
        if let body { request.body = .bytes(ByteBuffer(string: body)) }
        let response = try await HTTPClient.longPolling.execute(request, timeout: .seconds(90))
        return Reply(status: response.status.code, text: String(buffer: try await response.body.collect(upTo: 100_000)))
    }

    func send(_ method: HTTPMethod, _ ticket: Ticket, wait: Int = 0) async throws -> Reply {
        try await send(method, "/v1/locks/\(ticket.lock)/claims/\(ticket.id)?wait=\(wait)", secret: ticket.secret)
    }

    /// Creates a claim, and waits until it holds the lock or knows its place in the queue.
    func claim(_ lock: String, body: String = #"{"lifetime": 300}"#) async throws -> Ticket {
        let reply = try await send(.POST, "/v1/locks/\(lock)/claims?wait=30", body: body)
        let claim = try #require(reply.claim, "\(reply)")
        return Ticket(lock: lock, id: claim.claim, secret: try #require(claim.secret))
    }

    /// Waits until the claim holds its lock.
    @discardableResult
    func untilHeld(_ ticket: Ticket) async throws -> ClaimResponse {
        var claim: ClaimResponse?
        try await eventually("the claim holds \(ticket.lock)") {
            let reply = try await send(.GET, ticket, wait: 30)
            try #require(reply.status == 200, "\(reply)")
            claim = reply.claim
            return claim?.state == .held
        }
        return try #require(claim)
    }

    func queue(of lock: String) async throws -> LockResponse {
        try JSONDecoder().decode(LockResponse.self, from: Data(try await send(.GET, "/v1/locks/\(lock)").text.utf8))
    }

    func until(metric line: String) async throws {
        try await eventually("the metrics contain \(line)") {
            try await send(.GET, "/metrics").text.contains(line + "\n")
        }
    }

    /// Waits until the given number of long polls are open for the claims of this instance.
    func until(polls: Int) async throws { try await until(metric: "lock_service_long_polls \(polls)") }

    func untilShuttingDown() async throws {
        try await eventually("the instance shuts down") {
            let health = try await send(.GET, "/health")
            return health.status == 503 && health.text.contains("shuttingDown")
        }
    }
}

extension ServiceInstance {
    var api: ServiceAPI { ServiceAPI(address: address) }
}
