import Logging

extension ZooKeeperClient {
    /// Selects a client's defaults, and how it reports cancellation, loss and outages.
    ///
    /// A release changes the results of an existing version only to correct a fault, so an application opts in to other
    /// improvements by choosing a later one. Clients with different versions can share locks. The `ZooKeeperLocks`
    /// article "Earlier versions" lists the differences.
    public struct BehaviorVersion: Hashable, Sendable, CustomStringConvertible {
        /// The name of the version, such as `v4`.
        public var description: String { "v\(number)" }
        package let number: UInt8

        /// The behaviour of releases up to 0.5.0, which is the default.
        public static let v1 = BehaviorVersion(number: 1)
        /// The behaviour that 0.6.0 recommended.
        public static let v2 = BehaviorVersion(number: 2)
        /// The behaviour that 0.7.0 recommended.
        public static let v3 = BehaviorVersion(number: 3)
        /// The recommended behaviour for new applications.
        public static let v4 = BehaviorVersion(number: 4)

        /// Whether the client rejects an empty login, a session timeout below four ticks, and a chroot that it has never
        /// found. Otherwise, it only logs them.
        var rejectsUnsafeSettings: Bool { number >= 3 }

        /// Whether a server without a port is an error.
        var requiresPorts: Bool { number < 3 }

        /// The level at which a new client logs its settings. An upgrade must not add output to an application.
        var settingsLogLevel: Logger.Level { number >= 3 ? .info : .debug }

        /// Returns the error that a method of the client with untyped `throws` reports in place of `error`.
        func untyped(_ error: any Error) -> any Error {
            self != .v1 && Task.isCancelled && (error as? ZooKeeperError)?.code == .cancelled
                ? CancellationError() : error
        }
    }
}
