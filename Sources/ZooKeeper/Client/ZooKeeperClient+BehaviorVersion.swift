extension ZooKeeperClient {
    /// Selects how a client reports cancellation, loss and outages, and when its lock calls join a long queue.
    ///
    /// A release never changes the results of an existing version, so an application opts in to improvements by choosing
    /// a later one. Clients with different versions can share locks. The `ZooKeeperLocks` article "Earlier versions" lists
    /// the differences.
    public struct BehaviorVersion: Hashable, Sendable, CustomStringConvertible {
        /// The name of the version, such as `v2`.
        public let description: String

        /// The behaviour of releases up to 0.5.0, which is the default.
        public static let v1 = BehaviorVersion(description: "v1")
        /// The recommended behaviour for new applications.
        public static let v2 = BehaviorVersion(description: "v2")

        /// Returns the error that a method of the client with untyped `throws` reports in place of `error`.
        func untyped(_ error: any Error) -> any Error {
            self != .v1 && Task.isCancelled && (error as? ZooKeeperError)?.code == .cancelled
                ? CancellationError() : error
        }
    }
}
