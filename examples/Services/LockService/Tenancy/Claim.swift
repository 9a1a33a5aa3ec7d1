import Foundation
import ZooKeeperLocks

/// Somebody who waits for a lock or holds it, over HTTP.
struct Claim: Sendable {
    enum State: Sendable {
        case waiting(ahead: Int?)
        case held(Lease)
        case over(End)
    }

    /// Why a claim has ended.
    enum End: String, Codable, CaseIterable, Sendable {
        /// Its client gave it back.
        case released
        /// Its client did not renew it in time.
        case notRenewed
        /// This instance has lost its servers, and with them all locks.
        case lost
        /// This instance shuts down.
        case shutDown
        /// ZooKeeper refused.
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
    /// Known to the client alone, so that nobody gives back what somebody else has.
    let secret: String
    /// How long the claim lives without being renewed.
    let lifetime: Duration
    var state = State.waiting(ahead: nil)
    /// The wait for the lock.
    var wait: Task<Lease, any Error>?
    /// When it ends unless it is renewed.
    var due: ContinuousClock.Instant
    /// The latest end of any `certainFor` that was sent to the client; `nil` until a response says that it holds the
    /// lock. Only the client may release the lock before this instant.
    var promisedUntil: ContinuousClock.Instant?
    /// Whether the client closed the connection of its last long poll and has sent no request since.
    var isDisconnected = false
    /// Whether the instance is shutting down, so that the claim ends at ``promisedUntil`` even if it is renewed.
    var isShuttingDown = false
    /// When the requests end that wait for news of the claim. Whoever waits for an answer cannot renew.
    var polls: [UUID: ContinuousClock.Instant] = [:]
    /// Those who wait for the next change.
    var watchers: [UUID: AsyncStream<Void>.Continuation] = [:]

    var isAlive: Bool { if case .over = state { false } else { true } }

    /// How much of the promised time is left.
    var promisedTime: Duration { promisedUntil.map { max(.zero, $0 - .now) } ?? .zero }

    func accepts(_ secret: String) -> Bool {
        let (one, other) = (Array(self.secret.utf8), Array(secret.utf8))
        guard one.count == other.count else { return false }
        // Takes the same time wherever the first difference is.
        return zip(one, other).reduce(0) { $0 | ($1.0 ^ $1.1) } == 0
    }
}
