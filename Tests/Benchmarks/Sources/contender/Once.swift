import Synchronization

/// Runs a closure on the first call and ignores later calls.
final class Once: Sendable {
    private let isDone = Atomic(false)
    private let body: @Sendable () -> Void

    init(_ body: @escaping @Sendable () -> Void) {
        self.body = body
    }

    func callAsFunction() {
        if !isDone.exchange(true, ordering: .relaxed) { body() }
    }
}
