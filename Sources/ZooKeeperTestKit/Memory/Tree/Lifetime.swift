internal import ZooKeeper

/// How long a znode exists.
package enum Lifetime: Hashable, Sendable {
    case persistent
    /// The znode is ephemeral and exists as long as the given session.
    case session(Int64)
    case container
    /// The znode is deleted once it has no children and has not been modified for the given number of milliseconds.
    case timeToLive(Int64)

    /// The `ephemeralOwner` reported in the znode's `Stat`. For containers and TTL znodes, the server stores a marker
    /// in that field but does not expose it.
    package var ephemeralOwner: Int64 {
        if case .session(let id) = self { id } else { 0 }
    }

    package var isEphemeral: Bool {
        if case .session = self { true } else { false }
    }

    init(_ mode: CreateMode, session: Int64) {
        switch mode {
        case .persistent, .persistentSequential: self = .persistent
        case .ephemeral, .ephemeralSequential: self = .session(session)
        case .container: self = .container
        case .persistentWithTTL(let duration), .persistentSequentialWithTTL(let duration):
            self = .timeToLive(duration.milliseconds)
        }
    }
}
