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

    /// Returns whether `layout` is the previous layout or the new one.
    func accepts(_ layout: StripeLayout) -> Bool { layouts.contains(layout) }

    /// Records the layout that a call has found at the path, so that later calls try it first.
    func record(_ layout: StripeLayout) { stored.withLock { $0 = layout } }
}
