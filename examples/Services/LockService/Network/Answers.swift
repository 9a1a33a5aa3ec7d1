import Foundation
import HTTPTypes
import Hummingbird
import ZooKeeper
import ZooKeeperLocks

/// A claim as its client sees it.
struct ClaimAnswer: Codable, Sendable {
    enum State: String, Codable { case waiting, held }

    var claim: String
    var state: State
    /// How many are ahead, as far as is known.
    var ahead: Int?
    /// By which what the lock protects refuses a former holder.
    var token: Int64?
    /// Seconds until the claim ends unless it is renewed.
    var renewWithin: Double
    /// Seconds for which the lock is certainly held, even if this instance dies now. Each renewal extends it,
    /// except during a shutdown.
    var certainFor: Double?
    /// Present if the instance is shutting down, so that the claim ends after ``certainFor``.
    var shuttingDown: Bool?
    /// Only in the answer to the request that made the claim.
    var secret: String?

    init(_ claim: Claim, withSecret: Bool = false) {
        self.claim = claim.id
        renewWithin = max(.zero, claim.isShuttingDown ? claim.promisedTime : claim.due - .now) / .seconds(1)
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

/// A lock as anybody may see it.
struct LockAnswer: Codable, Sendable {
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

extension ClaimDesk.Refusal {
    /// The status and a sentence for the client.
    var httpError: HTTPError {
        switch self {
        case .unknown:
            HTTPError(
                .notFound,
                message:
                    "no such claim on this lock, or it ended more than five minutes ago: check the lock name in the URL"
            )
        case .wrongSecret:
            HTTPError(.forbidden, message: "this claim has another secret: send the one that came with it")
        case .tooMany(let what):
            HTTPError(.tooManyRequests, headers: [.retryAfter: "5"], message: "\(what): no more at the same time")
        case .over(let end): HTTPError(.gone, message: end.sentence)
        }
    }
}

extension Claim.End {
    fileprivate var sentence: String {
        switch self {
        case .released: "released by its client"
        case .notRenewed: "not renewed in time: somebody else may hold the lock"
        case .lost: "lost: the service had no ZooKeeper for too long, and somebody else may hold the lock"
        case .shutDown: "the instance that had it shuts down: claim the lock again"
        case .disconnected: "the client disconnected while it waited for the lock: claim the lock again"
        case .refused: "ZooKeeper refused it: claim the lock again"
        }
    }
}

func json(_ status: HTTPResponse.Status, _ value: some Encodable) throws -> Response {
    Response(
        status: status, headers: [.contentType: "application/json", .cacheControl: "no-store"],
        body: .init(byteBuffer: ByteBuffer(bytes: try JSONEncoder().encode(value))))
}
