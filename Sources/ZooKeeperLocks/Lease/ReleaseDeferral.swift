import Synchronization

/// Counts the work that still needs a lease's znode, so that the last piece of work performs a release that was
/// requested in the meantime.
struct ReleaseDeferral: ~Copyable, Sendable {
    private static var requested: Int { 1 }
    private static var user: Int { 2 }

    /// The lowest bit records the request, and the other bits count the users.
    private let state = Atomic(0)

    var isReleaseRequested: Bool { state.load(ordering: .acquiring) & Self.requested != 0 }

    /// Records a request to release the lock. Returns whether the caller must release it now.
    func requestRelease() -> Bool {
        let previous = state.bitwiseOr(Self.requested, ordering: .acquiringAndReleasing).oldValue
        let hasUsers = previous >= Self.user
        return !hasUsers
    }

    /// Adds a user, unless a release has been requested. Returns whether it did.
    func addUser() -> Bool {
        var current = state.load(ordering: .acquiring)
        while current & Self.requested == 0 {
            let result = state.compareExchange(
                expected: current, desired: current + Self.user, ordering: .acquiringAndReleasing)
            if result.exchanged { return true }
            current = result.original
        }
        return false
    }

    /// Removes a user. Returns whether the caller must now release the lock.
    func removeUser() -> Bool {
        let remaining = state.subtract(Self.user, ordering: .acquiringAndReleasing).newValue
        return remaining == Self.requested
    }
}
