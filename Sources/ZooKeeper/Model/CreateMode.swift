/// The lifetime of a new znode, and whether the server appends a sequence number to its name.
public enum CreateMode: Hashable, Sendable {
    /// Exists until a client deletes it.
    case persistent
    /// Persistent, with a ten-digit sequence number appended to the name. The number increases with each child created
    /// under the same parent.
    case persistentSequential
    /// Deleted by the server when the session that created it ends.
    case ephemeral
    /// Ephemeral, with a sequence number appended to the name as for ``persistentSequential``.
    case ephemeralSequential
    /// Deleted by the server some time after its last child was deleted.
    case container
    /// Deleted by the server once it has no children and its data has not changed for the given duration. The duration
    /// is counted in whole milliseconds and can range from 1 ms to about 34 years. Requires servers with
    /// `extendedTypesEnabled=true`.
    case persistentWithTTL(Duration)
    /// Like ``persistentWithTTL(_:)``, with a sequence number appended to the name as for ``persistentSequential``.
    case persistentSequentialWithTTL(Duration)

    /// Whether the server appends a sequence number to the name.
    public var isSequential: Bool {
        switch self {
        case .persistentSequential, .ephemeralSequential, .persistentSequentialWithTTL: true
        case .persistent, .ephemeral, .container, .persistentWithTTL: false
        }
    }

    /// Whether the znode is deleted when the session that created it ends.
    public var isEphemeral: Bool {
        switch self {
        case .ephemeral, .ephemeralSequential: true
        default: false
        }
    }
}
