import AsyncHTTPClient
import Foundation
import NIOCore
import NIOHTTP1

/// A load-test client that uses only the HTTP API. It acquires a lock, works, renews its claim, and releases the lock.
struct Client {
    var number: Int
    var addresses: [String]
    var checker: HolderChecker

    private struct Reply {
        var status: UInt
        var claim: ClaimResponse?
        /// When the request was sent. `certainFor` counts from here, because the response may have been delayed.
        var sent: ContinuousClock.Instant

        var certainUntil: ContinuousClock.Instant { sent + .seconds(claim?.certainFor ?? 0) }
    }

    func work(until end: ContinuousClock.Instant) async {
        while ContinuousClock.now < end, !Task.isCancelled {
            let lock = "lock-\(Int.random(in: 1...10))"
            guard let (claim, certainUntil) = await claim(lock, until: end) else { continue }
            await hold(lock, claim, certainUntil: certainUntil)
        }
    }

    private func claim(_ lock: String, until end: ContinuousClock.Instant) async -> (
        ClaimResponse, certainUntil: ContinuousClock.Instant
    )? {
        let entered = await send(
            .POST, "/\(lock)/claims?wait=5", body: #"{"owner": "client \#(number)", "lifetime": 10}"#)
        guard let entered, var claim = entered.claim, let secret = claim.secret else { return nil }
        var certainUntil = entered.certainUntil
        while claim.state == .waiting {
            guard ContinuousClock.now < end else {
                _ = await send(.DELETE, "/\(lock)/claims/\(claim.claim)", secret: secret)
                return nil
            }
            let reply = await send(.GET, "/\(lock)/claims/\(claim.claim)?wait=5", secret: secret)
            if reply?.status == 410 || reply?.status == 404 { return nil }
            if let reply, let next = reply.claim {
                claim = next
                certainUntil = reply.certainUntil
            }
        }
        claim.secret = secret
        // A long poll uses up the promised time when it is counted from the request, so the claim is renewed first.
        if let reply = await send(.GET, "/\(lock)/claims/\(claim.claim)", secret: secret) {
            certainUntil = max(certainUntil, reply.certainUntil)
        }
        guard ContinuousClock.now < certainUntil else {
            _ = await send(.DELETE, "/\(lock)/claims/\(claim.claim)", secret: secret)
            return nil
        }
        return (claim, certainUntil)
    }

    /// Holds the lock briefly or, for every tenth client, long enough that the claim must be renewed.
    private func hold(_ lock: String, _ claim: ClaimResponse, certainUntil: ContinuousClock.Instant) async {
        guard let secret = claim.secret, let token = claim.token else { return }
        var certainUntil = certainUntil
        checker.granted(lock, to: number, token: token, certainUntil: certainUntil)
        let done = ContinuousClock.now + (number % 10 == 0 ? .seconds(2) : .milliseconds(Int.random(in: 5...50)))
        var isLost = false
        while ContinuousClock.now < done, !isLost {
            try? await Task.sleep(for: min(done - .now, .milliseconds(300)))
            guard ContinuousClock.now < done else { break }
            let reply = await send(.GET, "/\(lock)/claims/\(claim.claim)", secret: secret)
            if let reply, reply.claim?.certainFor != nil {
                certainUntil = max(certainUntil, reply.certainUntil)
                checker.renewed(lock, by: number, certainUntil: certainUntil)
            } else {
                isLost = reply?.status == 410 || ContinuousClock.now >= certainUntil
            }
        }
        checker.left(lock, by: number, wasLost: isLost)
        _ = await send(.DELETE, "/\(lock)/claims/\(claim.claim)", secret: secret)
    }

    /// Sends a request to a random instance. Returns `nil` if the instance does not respond.
    private func send(_ method: HTTPMethod, _ path: String, secret: String? = nil, body: String? = nil) async -> Reply?
    {
        let sent = ContinuousClock.now
        var request = HTTPClientRequest(url: (addresses.randomElement() ?? "") + "/v1/locks" + path)
        request.method = method
        if let secret { request.headers.add(name: "Claim-Secret", value: secret) }
        if let body { request.body = .bytes(ByteBuffer(string: body)) }
        guard let response = try? await HTTPClient.longPolling.execute(request, timeout: .seconds(20)),
            let bytes = try? await response.body.collect(upTo: 100_000)
        else {
            try? await Task.sleep(for: .milliseconds(100))
            return nil
        }
        let claim = try? JSONDecoder().decode(ClaimResponse.self, from: Data(bytes.readableBytesView))
        // An instance that is shutting down rejects new claims immediately; do not retry in a tight loop.
        if method == .POST, claim == nil { try? await Task.sleep(for: .milliseconds(100)) }
        return Reply(status: response.status.code, claim: claim, sent: sent)
    }
}
