import Logging
import _ZooKeeperMutex

/// The authentication state that all sessions of one client share, including its temporary ones.
final class SASLScope: Sendable {
    let logger: Logger?
    let attachments = Attachments()
    /// Returns the host names of the client's servers, or `nil` if there is no open client.
    let hosts = Locked<@Sendable () -> [String]?>({ nil })

    init(logger: Logger? = nil) { self.logger = logger }
}

extension SASLScope: Hashable {
    static func == (left: SASLScope, right: SASLScope) -> Bool { left === right }
    func hash(into hasher: inout Hasher) { hasher.combine(ObjectIdentifier(self)) }
}
