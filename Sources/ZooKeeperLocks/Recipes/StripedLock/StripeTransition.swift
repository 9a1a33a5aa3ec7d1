import _ZooKeeperMutex

/// Tracks which of two layouts the path was last known to store. An attempt that uses the wrong layout fails with an
/// error that reports the correct one.
final class StripeTransition: Sendable {
    private let layouts: [StripeLayout]
    private let stored: Locked<StripeLayout>

    init(to layout: StripeLayout, from previous: StripeLayout) {
        layouts = [layout, previous]
        // If the path does not exist yet, create it with the previous layout, because old clients may still join.
        stored = Locked(previous)
    }

    var current: StripeLayout { stored.withLock { $0 } }

    /// Records the layout that was found at the path during an attempt with the layout `tried`.
    ///
    /// - Returns: Whether to retry with the layout `found`.
    func update(_ found: StripeLayout?, after tried: StripeLayout) -> Bool {
        guard let found, found != tried, layouts.contains(found) else { return false }
        stored.withLock { $0 = found }
        return true
    }
}
