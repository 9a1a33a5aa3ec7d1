import Synchronization
import ZooKeeper

extension Owner {
    @TaskLocal private static var taskLabel: String?
    /// Saves each lock call the task-local lookup in a process that never sets a label.
    private static let hasTaskLabels: Atomic<Bool> = Atomic(false)

    static var scopedLabel: String? { hasTaskLabels.load(ordering: .relaxed) ? taskLabel : nil }

    /// Runs `operation`, and gives every lock that it requests the label `label` instead of the one in the lock's
    /// options. Use it to show which request holds a lock, in `zklock ls`, in timeout errors and in the log of a loss.
    ///
    /// ```swift
    /// try await Owner.withLabel("checkout \(order)") {
    ///     try await lock.withLock { lease in try await stock.sell(token: lease.fencingToken) }
    /// }
    /// ```
    ///
    /// The label is a task-local value, so it also applies to nested calls and to the tasks that `operation` starts. It
    /// does not apply to elections, to scheduled jobs, or to a lock whose tasks take turns, because they share a znode.
    ///
    /// - Parameters:
    ///   - label: The label, or `nil` to use each lock's own. If it is longer than ``maximumLabelLength`` bytes, the
    ///     lock calls throw ``LockError/session(_:)`` with the code `dataTooLarge`.
    ///   - isolation: The actor on which `operation` runs. Defaults to the caller's actor.
    ///   - operation: The work whose lock calls get the label.
    /// - Throws: Any error thrown by `operation`.
    public static func withLabel<R>(
        _ label: String?, isolation: isolated (any Actor)? = #isolation, _ operation: () async throws -> R
    ) async rethrows -> R {
        // Until a process sets its first label, its lock calls skip the lookup of the task-local value.
        hasTaskLabels.store(true, ordering: .relaxed)
        return try await $taskLabel.withValue(label) {
            // A closure runs on an isolated parameter's actor only if it captures that parameter.
            _ = isolation
            return try await operation()
        }
    }

    /// Returns the error for a label that is too long, or `nil` if the label is valid.
    static func labelError(_ label: String?, operation: String, path: NodePath) -> ZooKeeperError? {
        guard let length = label?.utf8.count, length > maximumLabelLength else { return nil }
        return ZooKeeperError(
            .dataTooLarge, operation: operation, path: path,
            detail: "the label exceeds the limit of \(maximumLabelLength) bytes")
    }
}
