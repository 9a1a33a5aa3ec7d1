/// The simulated network conditions for one direction of a connection.
struct Conditions: Hashable, Sendable {
    /// How long the proxy holds data before forwarding it.
    var delay = Duration.zero
    /// The maximum random amount added to the delay of each chunk.
    var jitter = Duration.zero
    /// The maximum number of bytes forwarded per second, or `nil` for no limit.
    var bytesPerSecond: Int?
    /// Whether forwarding is suspended. Incoming data is buffered in the meantime.
    var isFrozen = false
}

/// The network conditions for both directions.
struct BidirectionalConditions: Hashable, Sendable {
    var toServer = Conditions()
    var toClient = Conditions()

    mutating func change(_ directions: Directions, _ change: (inout Conditions) -> Void) {
        if directions.contains(.toServer) { change(&toServer) }
        if directions.contains(.toClient) { change(&toClient) }
    }
}
