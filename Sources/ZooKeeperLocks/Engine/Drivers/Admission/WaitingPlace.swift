import ZooKeeper
import _ZooKeeperMutex

/// One of the places that a client's `maximumWaitingCalls` allows.
///
/// The limit belongs to the client and not to a session, so it also covers calls that wait for a session or a turn.
final class WaitingPlace: Sendable {
    private final class Places: Sendable {
        let limit: Locked<WaitLimit>
        /// When a call last found no free place.
        let lastFull = Locked<Uptime?>(nil)
        /// The messages are prepared once, because most calls are rejected under overload.
        let (clientIsFull, lockIsFull): (String, String)

        init(count: Int) {
            limit = Locked(WaitLimit(freePlaces: count))
            let ending = "(maximumWaitingCalls is \(count)); retry later, and check for overload or an outage"
            clientIsFull = "too many lock calls wait in this client \(ending)"
            lockIsFull = "the calls for this lock have taken half of the places that other locks leave free \(ending)"
        }
    }

    private let places: Places
    private let locks: InlineBag<Int>

    private init(_ places: Places, _ locks: InlineBag<Int>) {
        self.places = places
        self.locks = locks
    }

    private static func places(of client: ZooKeeperClient, hasTimeout: Bool = true) -> Places? {
        client.waitingLimit(hasTimeout: hasTimeout).map { count in
            client.attachments.value(of: Places.self) { Places(count: count) }
        }
    }

    /// Returns whether the client has run out of places within the last second.
    static func areScarce(on client: ZooKeeperClient) -> Bool {
        places(of: client)?.lastFull.withLock { $0 }.map { .now - $0 < .seconds(1) } ?? false
    }

    /// Takes a place for a call, which must later call ``leave()``. Returns `nil` if the call needs none.
    ///
    /// - Parameter paths: All paths of a multi-lock request, of which `path` is the first.
    @inline(never) static func take(
        at path: NodePath, of paths: [NodePath]? = nil, depth: Int, hasTimeout: Bool, isReader: Bool = false,
        isLongRunning: Bool = false, operation: String = "acquire", on client: ZooKeeperClient
    ) throws(LockError) -> WaitingPlace? {
        guard let places = places(of: client, hasTimeout: hasTimeout) else { return nil }
        var locks = InlineBag<Int>()
        if let paths {
            for path in paths { locks.add(path.hashValue) }
        } else {
            // Readers count as another lock, because a crowd of them would otherwise get every writer rejected.
            locks.add(isReader ? ~path.hashValue : path.hashValue)
        }
        var path = path
        var detail = places.clientIsFull
        switch places.limit.withLock({ $0.enter(locks, depth: depth, isLongRunning: isLongRunning) }) {
        case .accepted: return WaitingPlace(places, locks)
        case .exempt: return nil
        case .clientIsFull: places.lastFull.withLock { $0 = .now }
        case .lockIsFull(let lock):
            path = paths?.first { $0.hashValue == lock } ?? path
            detail = places.lockIsFull
        }
        // A worker that is being stopped must get the same error as without the limit.
        if Task.isCancelled { throw .cancelled(path) }
        if client.isShuttingDown || ServiceShutdown.hasBegun { throw .shuttingDown(path, operation: operation) }
        var error = ZooKeeperError(.tooManyWaitingCalls, operation: operation, path: path, detail: detail)
        if client.hasRecentOutage {
            error.diagnosis = .outage
            error.detail = Timeout.outageLimitDetail
        }
        throw .session(error)
    }

    func leave() { places.limit.withLock { $0.leave(locks) } }
}
