public import ZooKeeper
public import ZooKeeperLocks
import _ZooKeeperMutex

/// The events that all participants recorded for one lock during a test run. Check it with a ``HistoryChecker``.
///
/// All instants come from one machine's `ContinuousClock`, so they are comparable across processes on that machine.
public struct LockHistory: Hashable, Sendable {
    /// A single attempt to acquire the lock, from the call until it finishes. Each further attempt by the same task is
    /// a separate contender.
    public struct Contender: Hashable, Sendable, ExpressibleByStringLiteral, CustomStringConvertible {
        public let name: String
        /// The number of permits that the contender takes; see ``HistoryChecker/permits``.
        public let permits: Int

        /// Creates a contender that takes `permits` permits. For an exclusive lock, one permit is the whole lock.
        public init(_ name: String, permits: Int = 1) {
            self.name = name
            self.permits = permits
        }

        public init(stringLiteral name: String) {
            self.init(name)
        }

        public var description: String { name }
    }

    public enum Kind: Hashable, Sendable {
        /// The contender requested the lock.
        case asked(Contender)
        /// The contender joined the queue. If its session expires and it rejoins, this event is recorded again and
        /// supersedes the earlier entry.
        case entered(Contender, node: NodePath, czxid: Int64)
        /// The contender was granted the lock. `validUntil` is the reported lease deadline. If it is `nil`, the lease
        /// has no deadline and stays valid until another event ends it.
        case granted(Contender, token: FencingToken, validUntil: ContinuousClock.Instant?)
        /// The lease was extended.
        case renewed(Contender, validUntil: ContinuousClock.Instant)
        /// The body was cancelled.
        case cancelled(Contender)
        /// The holder has finished its work under the lock. This is recorded before the release.
        case bodyEnded(Contender)
        /// The holder is about to release the lock.
        case released(Contender)
        /// The lease reported that it had ended without a release.
        case lost(Contender)
        /// The acquire finished without the lock, because it was cancelled, timed out or failed.
        case gaveUp(Contender)
        /// The contender's process was killed.
        case crashed(Contender)
        /// The creation of a contender's znode was observed at the leader.
        case nodeCreated(NodePath)
        /// The deletion of a contender's znode was observed at the leader.
        case nodeDeleted(NodePath)
        /// A write reached the protected resource, which accepted or rejected it based on its fencing token.
        case write(token: FencingToken, accepted: Bool)
    }

    public struct Event: Hashable, Sendable {
        public var instant: ContinuousClock.Instant
        public var kind: Kind

        public init(_ kind: Kind, at instant: ContinuousClock.Instant) {
            self.instant = instant
            self.kind = kind
        }
    }

    /// The events, in the order in which they were recorded.
    public private(set) var events: [Event] = []

    public init() {}

    public mutating func add(_ kind: Kind, at instant: ContinuousClock.Instant = .now) {
        events.append(Event(kind, at: instant))
    }
}

extension LockHistory {
    /// A history recorder that many tasks can use concurrently.
    public final class Recorder: Sendable {
        private let state = Locked(LockHistory())

        public init() {}

        /// Records an event.
        public func record(_ kind: Kind, at instant: ContinuousClock.Instant = .now) {
            state.withLock { $0.add(kind, at: instant) }
        }

        /// The history that has been recorded so far.
        public var history: LockHistory { state.withLock { $0 } }

        /// Records the creation and deletion of znodes under the lock's path until the calling task is cancelled.
        /// Connect `client` only to the leader, because other members may lag. A znode that is created and deleted
        /// between two reads is not recorded, and neither is a witness.
        ///
        /// - Throws: `ZooKeeperError` if the path does not exist or cannot be read.
        public func observe(_ path: NodePath, through client: ZooKeeperClient) async throws(ZooKeeperError) {
            var known: Set<String> = []
            var changes = client.childrenChanges(of: path).makeAsyncIterator()
            while let names = try await changes.next() {
                let instant = ContinuousClock.now
                let names = Set(names.filter { ChildName($0) != .witness })
                for name in names.subtracting(known).sorted() {
                    record(.nodeCreated(try path.child(name)), at: instant)
                }
                for name in known.subtracting(names).sorted() {
                    record(.nodeDeleted(try path.child(name)), at: instant)
                }
                known = names
            }
        }
    }
}

extension NodePath {
    fileprivate func child(_ name: String) throws(ZooKeeperError) -> NodePath {
        try NodePath(self == .root ? "/" + name : string + "/" + name)
    }
}
