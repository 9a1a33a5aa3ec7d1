/// The directions in which bytes pass through a proxy.
public struct Directions: OptionSet, Hashable, Sendable {
    public let rawValue: UInt8

    public init(rawValue: UInt8) {
        self.rawValue = rawValue
    }

    /// From the client that connected to the proxy, to the target.
    public static let toServer = Directions(rawValue: 1)
    /// From the target to the client that connected to the proxy.
    public static let toClient = Directions(rawValue: 2)
    public static let both: Directions = [.toServer, .toClient]
}

/// The connections through a proxy that a fault applies to.
public enum Reach: Hashable, Sendable {
    /// The connections that are currently open, and all future ones.
    case all
    /// Only the connections that are currently open. A client that reconnects is not affected.
    case open
    /// Only future connections.
    case new

    var includesOpen: Bool { self != .new }
    var includesNew: Bool { self != .open }
}

/// One end of a proxied connection.
enum Side: Hashable, Sendable {
    case client, server

    var other: Side { self == .client ? .server : .client }
}
