import ZooKeeper
import _ZooKeeperMutex

/// The keys held by one ``StripedLock`` body. Nested calls for other keys in the same stripes join the body's lease.
///
/// A call can join only if the body is certain to await it, so the body outlives every call that joins. If the
/// body releases its lease early, the stripes stay locked until the call has ended, because they protect its keys too.
/// Calls are admitted one at a time, as they would be by the stripe's own queue.
final class HeldKeys: BodyGrant {
    let lease: Lease
    private let path: NodePath
    let layout: StripeLayout
    private let keys: [String]
    /// If this call has joined an outer lease, the scope to leave when the body finishes.
    private let joined: ReentrantScope?
    /// Created by the first call that joins.
    private let scope = Locked<ReentrantScope?>(nil)

    init(
        _ keys: [String], at path: NodePath, layout: StripeLayout, lease: Lease,
        joined: ReentrantScope? = nil
    ) {
        self.joined = joined
        self.keys = keys
        self.path = path
        self.layout = layout
        self.lease = lease
    }

    /// Returns the keys of the striped lock at `path` that are held by the enclosing bodies that await the current
    /// task, innermost last.
    static func enclosing(at path: NodePath, on client: ZooKeeperClient) -> [HeldKeys] {
        RunningBody.enclosing.compactMap { enclosing in
            guard enclosing.awaitsCurrentTask, enclosing.body.belongs(to: client),
                let held = enclosing.body.holder as? HeldKeys, held.path == path, !held.lease.isLockReleased
            else { return nil }
            return held
        }
    }

    /// Returns the enclosing body that a request for `keys` can join. Returns `nil` if no single lease covers all of
    /// the keys' stripes, or if one of the keys is already held, because a striped lock is not reentrant.
    static func joinable(for keys: [String], among enclosing: [HeldKeys]) -> HeldKeys? {
        guard !enclosing.isEmpty else { return nil }
        // Compare keys by their UTF-8 bytes, to match the stripe hash.
        let held = Set(enclosing.flatMap(\.keys).map { Array($0.utf8) })
        guard !keys.isEmpty, !keys.contains(where: { held.contains(Array($0.utf8)) }) else { return nil }
        return enclosing.last { outer in
            let layout = outer.layout
            return Set(outer.lease.contender.driver.paths)
                .isSuperset(of: keys.map { layout.path(ofStripe: layout.stripe(of: $0), at: outer.path) })
        }
    }

    /// Waits until no other nested call uses the lease, and joins it for `keys`.
    ///
    /// - Returns: `nil` if the lease has been released in the meantime.
    func join(_ keys: [String], _ plan: CallPlan, file: String, line: Int) async throws(LockError) -> HeldKeys? {
        let queue = lease.contender.lockQueue
        let outer = scope.withLock { scope in
            let outer = scope ?? ReentrantScope(lease, of: queue, within: nil)
            scope = outer
            return outer
        }
        guard let inner = try await queue.join(outer, plan, file: file, line: line) else { return nil }
        return HeldKeys(keys, at: path, layout: layout, lease: inner.lease, joined: inner.scope)
    }

    func run<R>(
        _ body: (Lease) async throws -> sending R, isolation: isolated (any Actor)?
    ) async throws -> sending R {
        defer { joined?.leaveEnclosingScope() }
        return try await lease.run(body, holding: self, isolation: isolation)
    }
}
