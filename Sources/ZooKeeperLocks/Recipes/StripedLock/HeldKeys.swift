import Locking
import ZooKeeper

/// The keys that the body of a ``StripedLock`` holds. Nested calls for other keys of the same stripes join its lease.
///
/// Only calls that the body is certain to await can join, so the lease outlives all of them. They are admitted one at a
/// time, just as the stripe itself would serve them.
final class HeldKeys: Sendable {
    let lease: Lease
    private let path: NodePath
    let layout: StripeLayout
    private let keys: [String]
    /// Set if the lease was joined; it has to be left when the body ends.
    private let joinedScope: ReentrantScope?
    /// Created by the first call that joins.
    private let scope = Locked<ReentrantScope?>(nil)

    init(_ keys: [String], at path: NodePath, layout: StripeLayout, lease: Lease, joinedScope: ReentrantScope? = nil) {
        self.joinedScope = joinedScope
        self.keys = keys
        self.path = path
        self.layout = layout
        self.lease = lease
    }

    /// Returns the keys of `lock` that the current task holds through the bodies that await it, innermost last.
    static func enclosing(in lock: StripedLock) -> [HeldKeys] {
        RunningBody.enclosing.compactMap { enclosing in
            guard enclosing.awaitsCurrentTask, enclosing.body.belongs(to: lock.client),
                let held = enclosing.body.holder as? HeldKeys, held.path == lock.path, !held.lease.isGivenBack
            else { return nil }
            return held
        }
    }

    /// Returns the body that a request for `keys` can join; `nil` if no single lease covers all of their stripes, or if
    /// one of the keys is already held. A striped lock is not reentrant.
    static func joinable(for keys: [String], among enclosing: [HeldKeys]) -> HeldKeys? {
        guard !enclosing.isEmpty else { return nil }
        // Keys are compared by their bytes, as the hash does.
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
    func join(_ keys: [String], timeout: Duration?, file: String, line: Int) async throws(LockError) -> HeldKeys? {
        let entrance = lease.contender.entrance
        let outer = scope.withLock { scope in
            let outer = scope ?? ReentrantScope(lease, of: entrance, within: nil)
            scope = outer
            return outer
        }
        let joined = try await entrance.join(outer, until: timeout.map { .now + $0.bounded }, file: file, line: line)
        return joined.map { HeldKeys(keys, at: path, layout: layout, lease: $0.lease, joinedScope: $0.scope) }
    }

    /// Runs `body` under the lease.
    func run<R>(
        _ body: (Lease) async throws -> sending R, isolation: isolated (any Actor)?
    ) async throws -> sending R {
        defer { joinedScope?.leaveOuter() }
        return try await lease.run(body, holding: self, isolation: isolation)
    }
}
