import Locking
import ZooKeeper

/// Uses a semaphore whose number of permits is about to change, beside programs that know only the former number.
///
/// The path stores the number that applies. All programs that use the path at the same time count by that number, since
/// programs of every version refuse to enter otherwise. Until the path is changed
/// (``ZooKeeper/ZooKeeperClient/changePermits(of:to:acl:timeout:)``), it is the former number. So:
///
/// - *More permits than before*: nobody holds more than the former number, since everybody counts by it.
/// - *Fewer permits*: programs that know only the former number would let that many in. So before this contender
///   enters, the difference is set aside (``PermitReserve``). Every contender behind this one entered after that, and
///   counts the reserve. Consider the last in the queue of all contenders that hold while this one does: it is this
///   one, or one behind it. It was granted because its own permits and all those ahead of it, including the reserve,
///   add up to at most the former number. That leaves at most the new number for all holders. Contenders ahead that
///   were granted earlier are counted, too: this one waits for them.
///
/// The reserve must have been there when this contender entered, so it is checked again after the grant. Only the
/// change removes the reserve. It waits for every contender ahead of it in the queue, and lets nobody pass.
final class PermitTransition: Sendable {
    private struct State {
        /// The number of permits that the path has, as far as it is known.
        var stored: Int
        var reserve: PermitReserve?
    }

    private let permits: Int
    private let former: Int
    private let state: Locked<State>

    init(to permits: Int, from former: Int) {
        self.permits = permits
        self.former = former
        // The first contender creates the path, with the former number: programs that know only that one may still
        // come.
        state = Locked(State(stored: former))
    }

    /// - Parameter entrance: An entrance for `count` permits of the new number.
    func acquire(
        _ count: Int, _ entrance: QueueEntrance, timeout: Duration?,
        onPosition: (@Sendable (QueuePosition) -> Void)?, file: String, line: Int
    ) async throws(LockError) -> Lease {
        let begin = ContinuousClock.now
        let patience = Patience(timeout)
        while true {
            let (stored, known) = state.withLock { ($0.stored, $0.reserve) }
            do throws(LockError) {
                // The path does not have that many permits yet, and waiting for them would hold up everybody behind.
                guard count <= stored else {
                    throw .permitsDisagree(entrance.path, expected: permits, found: try await found(entrance, patience))
                }
                var reserve = known
                if stored > permits, reserve == nil { reserve = try await setAside(stored, entrance, patience) }
                let rest = timeout?.rest(since: begin)
                var policy = entrance.policy
                policy.permits = stored
                let lease = try await QueueEntrance(entrance, policy: policy)
                    .acquire(timeout: rest, onPosition: onPosition, file: file, line: line)
                if stored <= permits { return lease }
                if try await isCovered(lease, by: reserve, entrance, timeout == nil ? .whileHeld(lease) : patience) {
                    return lease
                }
                state.withLock { $0.reserve = nil }
                await lease.release()
            } catch {
                guard case .permitsDisagree(_, _, let found) = error else { throw error }
                guard let found, found != stored, found == permits || found == former else {
                    throw .permitsDisagree(entrance.path, expected: permits, found: found)
                }
                state.withLock { $0 = State(stored: found) }
            }
        }
    }

    /// Returns how many permits can be held at the same time by programs like this one.
    func available(_ entrance: QueueEntrance, timeout: Duration?) async throws(LockError) -> Int {
        min(permits, try await found(entrance, Patience(timeout)) ?? permits)
    }

    private func found(_ entrance: QueueEntrance, _ patience: Patience) async throws(LockError) -> Int? {
        try await patience.ask(about: entrance.path) { () async throws(ZooKeeperError) in
            guard let data = try await entrance.client.getIfExists(entrance.path)?.data, !data.isEmpty else {
                return former
            }
            return ParentData(data).permits
        }
    }

    private func setAside(
        _ stored: Int, _ entrance: QueueEntrance, _ patience: Patience
    ) async throws(LockError) -> PermitReserve? {
        let reserve = try await patience.ask(about: entrance.path) { () async throws(ZooKeeperError) in
            try await PermitReserve.ensure(
                stored - permits, of: stored, at: entrance.path, acl: entrance.configuration.acl, entrance.client)
        }
        state.withLock { if $0.stored == stored { $0.reserve = reserve } }
        return reserve
    }

    private func isCovered(
        _ lease: Lease, by reserve: PermitReserve?, _ entrance: QueueEntrance, _ patience: Patience
    ) async throws(LockError) -> Bool {
        guard let reserve else { return false }
        do throws(LockError) {
            let isThere = try await patience.ask(about: entrance.path) { () async throws(ZooKeeperError) in
                try await reserve.isThere(at: entrance.path, entrance.client)
            }
            return isThere && lease.isHeld
        } catch {
            // The caller never had what was lost, and queues again.
            if case .lost = error { return false }
            await lease.release()
            throw error
        }
    }
}
