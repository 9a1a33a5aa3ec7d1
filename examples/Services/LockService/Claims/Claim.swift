import Foundation
import ZooKeeperLocks

/// An HTTP client's request for a lock, which is either waiting for the lock or holding it.
struct Claim: Sendable {
    enum State: Sendable {
        case waiting(ahead: Int?)
        case held(Lease)
    }

    /// Why a claim has ended.
    enum EndReason: String, Codable, CaseIterable, Sendable {
        /// Its client released it.
        case released
        /// Its client did not renew it in time.
        case notRenewed
        /// This instance lost its connection to ZooKeeper, and with it all locks.
        case lost
        /// This instance is shutting down.
        case shutDown
        /// ZooKeeper rejected the acquisition.
        case refused
        /// Its client had disconnected when its turn came, or before it received the secret.
        case disconnected
    }

    /// What a request must specify to reach a claim.
    struct Key: Sendable {
        var lock: String
        var id: String
        var secret: String
    }

    let id: String
    let lock: String
    let owner: String
    let user: String
    /// Known only to the claim's client, so that no other client can release its lock.
    let secret: String
    /// How long the claim lasts without a renewal.
    let lifetime: Duration
    var state = State.waiting(ahead: nil)
    /// The task that acquires the lock, and then waits for its loss.
    var hold: Task<Void, Never>?
    /// The request that has created the claim, while it waits briefly for the first change.
    var creator: CheckedContinuation<Void, Never>?
    /// The task that ends the claim if it is not renewed. A claim that ends within moments never has one.
    var expiry: Task<Void, Never>?
    /// When the claim expires unless it is renewed.
    var expiresAt: ContinuousClock.Instant
    /// The latest end of any `certainFor` that was sent to the client; `nil` until a response says that it holds the
    /// lock. Only the client may release the lock before this instant.
    var promisedUntil: ContinuousClock.Instant?
    /// Whether the client closed the connection of its last long poll and has sent no request since.
    var isDisconnected = false
    /// Whether the instance is shutting down, so that the claim ends at ``promisedUntil`` even if it is renewed.
    var isShuttingDown = false
    /// The deadlines of the claim's open long polls. They keep the claim alive, because a client that is waiting for a
    /// response cannot renew.
    var polls: [UUID: ContinuousClock.Instant] = [:]
    /// The continuations to notify of the next state change.
    var watchers: [UUID: AsyncStream<Void>.Continuation] = [:]

    /// How much of the promised time is left.
    var promisedTime: Duration { promisedUntil.map { max(.zero, $0 - .now) } ?? .zero }

    var key: Key { Key(lock: lock, id: id, secret: secret) }
}

extension Claim.Key {
    func hasSecret(_ secret: String) -> Bool {
        let one = Array(self.secret.utf8)
        let other = Array(secret.utf8)
        guard one.count == other.count else { return false }
        // Compare in constant time, so that the timing does not reveal where the first difference is.
        return zip(one, other).reduce(0) { $0 | ($1.0 ^ $1.1) } == 0
    }
}
