import Foundation
import HTTPTypes
import Hummingbird
import ZooKeeper
import ZooKeeperLocks

/// The JSON representation of a claim.
struct ClaimResponse: Codable, Sendable {
    enum State: String, Codable { case waiting, held }

    var claim: String
    var state: State
    /// The number of contenders ahead in the queue, if known.
    var ahead: Int?
    /// The fencing token, which lets the protected resource reject a stale holder.
    var token: Int64?
    /// Seconds until the claim ends unless it is renewed.
    var renewWithin: Double
    /// Seconds for which the lock is certainly held, even if this instance dies now. Each renewal extends it,
    /// except during a shutdown.
    var certainFor: Double?
    /// Present if the instance is shutting down, so that the claim ends after ``certainFor``.
    var shuttingDown: Bool?
    /// Present only in the response to the request that created the claim.
    var secret: String?

    init(_ claim: Claim, withSecret: Bool = false) {
        self.claim = claim.id
        renewWithin = max(.zero, claim.isShuttingDown ? claim.promisedTime : claim.expiresAt - .now) / .seconds(1)
        if claim.isShuttingDown { shuttingDown = true }
        if withSecret { secret = claim.secret }
        state = .waiting
        if case .waiting(let ahead) = claim.state { self.ahead = ahead }
        if case .held(let lease) = claim.state {
            state = .held
            token = lease.fencingToken.rawValue
            certainFor = min(renewWithin, claim.promisedTime / .seconds(1))
        }
    }
}

/// The JSON representation of a lock, which contains no secrets.
struct LockResponse: Codable, Sendable {
    struct Holder: Codable, Sendable {
        var owner: String
        var token: Int64
    }

    var lock: String
    var holder: Holder?
    var waiting: Int

    init(_ lock: String, _ queue: QueueSnapshot) {
        self.lock = lock
        holder = queue.holder.map { Holder(owner: $0.owner?.label ?? "", token: $0.fencingToken.rawValue) }
        waiting = queue.waiting.count
    }
}

extension ClaimManager.RequestError {
    /// The HTTP status and message for this error.
    var httpError: HTTPError {
        switch self {
        case .unknown:
            HTTPError(
                .notFound,
                message:
                    "no such claim on this lock, or it ended too long ago: check the lock name in the URL"
            )
        case .wrongSecret:
            HTTPError(
                .forbidden, message: "wrong Claim-Secret: send the secret that was returned when the claim was created")
        case .tooMany(let what):
            HTTPError(
                .tooManyRequests, headers: [.retryAfter: "5"], message: "claim limit reached (\(what)): retry later")
        case .ended(let end): HTTPError(.gone, message: end.message)
        }
    }
}

extension Claim.EndReason {
    fileprivate var message: String {
        switch self {
        case .released: "released by its client"
        case .notRenewed: "not renewed in time: another client may hold the lock"
        case .lost:
            "lost: the service was disconnected from ZooKeeper for too long, and another client may hold the lock"
        case .shutDown: "the instance that owns the claim is shutting down: claim the lock again"
        case .disconnected: "the client disconnected while it waited for the lock: claim the lock again"
        case .refused: "ZooKeeper rejected the request: claim the lock again"
        }
    }
}

func json(_ status: HTTPResponse.Status, _ value: some Encodable) throws -> Response {
    Response(
        status: status, headers: [.contentType: "application/json", .cacheControl: "no-store"],
        body: .init(byteBuffer: ByteBuffer(bytes: try JSONEncoder().encode(value))))
}
