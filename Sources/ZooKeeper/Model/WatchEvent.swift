/// An event reported by a watch. Each watch fires only once.
public struct WatchEvent: Hashable, Sendable {
    /// The kind of change that a watch reports.
    public enum Kind: Hashable, Sendable {
        /// The znode was created.
        case created
        /// The znode was deleted.
        case deleted
        /// The data of the znode was set.
        case dataChanged
        /// A child of the znode was created or deleted.
        case childrenChanged
        /// An event type that this version of the library does not recognize.
        case other(Int32)
    }

    /// The kind of the event.
    public var kind: Kind
    /// The path of the watched znode.
    public var path: NodePath

    /// Creates an event for use in tests.
    public init(_ kind: Kind, path: NodePath) {
        self.kind = kind
        self.path = path
    }
}
