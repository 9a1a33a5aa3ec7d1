import ZooKeeper

extension FaultProxy {
    /// Clears all faults on all connections. The proxy accepts new connections, delivers any delayed or buffered data,
    /// and cancels a pending reply drop.
    public func pass() async {
        await complete { core in
            core.arm(nil)
            core.change(.both, .all) { $0 = Conditions() }
            return core.refuse(nil)
        }
    }

    /// Closes every open connection and discards in-flight data. Clients may reconnect. Returns once all connections
    /// are closed.
    ///
    /// - Parameter reset: Whether both ends see a TCP reset instead of a graceful close.
    public func cut(reset: Bool = false) async {
        await complete { $0.cut(reset: reset) }
    }

    /// Refuses new connections until ``accept()`` or ``pass()`` is called. Open connections are not affected; use
    /// ``cut(reset:)`` to close them.
    public func refuse(_ refusal: Refusal = .atConnect) async {
        await complete { $0.refuse(refusal) }
    }

    /// Accepts new connections again. If another socket has started to listen on the port in the meantime, the proxy
    /// continues to refuse them.
    public func accept() async {
        await complete { $0.refuse(nil) }
    }

    /// Delays all traffic through the proxy. Pass zero to remove the delay. Data already in flight is forwarded at its
    /// original time or after the new delay, whichever is sooner. Byte order is preserved.
    ///
    /// - Parameters:
    ///   - delay: How long the proxy holds data before forwarding it.
    ///   - jitter: The maximum random amount added to the delay. A new value is drawn for each incoming chunk, using
    ///     the proxy's seed.
    ///   - directions: The directions that are affected.
    ///   - reach: The connections that are affected.
    public func delay(
        _ delay: Duration, jitter: Duration = .zero, _ directions: Directions = .both, on reach: Reach = .all
    ) async {
        await change(directions, reach) {
            $0.delay = max(.zero, delay)
            $0.jitter = max(.zero, jitter)
        }
    }

    /// Limits bandwidth. The limit applies separately to each connection and each direction.
    ///
    /// - Parameters:
    ///   - bytesPerSecond: The limit, at least 1, or `nil` for no limit.
    ///   - directions: The directions that are affected.
    ///   - reach: The connections that are affected.
    public func limit(bytesPerSecond: Int?, _ directions: Directions = .both, on reach: Reach = .all) async {
        await change(directions, reach) { $0.bytesPerSecond = bytesPerSecond.map { max(1, $0) } }
    }

    /// Stops forwarding data, to simulate a network that loses every packet. Data and connection closes are buffered
    /// until ``thaw(_:on:)`` delivers them or ``cut(reset:)`` discards them. A connection opened while the direction to
    /// the server is frozen does not reach the server until that direction is thawed.
    ///
    /// - Parameters:
    ///   - directions: The directions that are affected. Freezing only one simulates a half-open connection.
    ///   - reach: The connections that are affected.
    public func freeze(_ directions: Directions = .both, on reach: Reach = .all) async {
        await change(directions, reach) { $0.isFrozen = true }
    }

    /// Delivers the data buffered since ``freeze(_:on:)`` and resumes forwarding.
    public func thaw(_ directions: Directions = .both, on reach: Reach = .all) async {
        await change(directions, reach) { $0.isFrozen = false }
    }

    /// Drops one reply and closes its connection, so that the client sees a connection loss although the server has
    /// executed the request. Earlier replies are delivered. Requests that the client sent later may also have been
    /// executed.
    ///
    /// Only replies to application requests are counted. Watch events are ignored, as are replies to the handshake, to
    /// pings, to authentication and to restoring watches after a reconnect. Only one drop can be pending at a time, so
    /// each call replaces the previous one.
    ///
    /// - Parameters:
    ///   - number: Which reply to drop. Replies are counted across all connections, starting from 1 after this call.
    ///   - opcode: Counts only replies to requests with this opcode. Pass `nil` to count all replies.
    /// - Returns: A handle for awaiting the drop; see ``ReplyDrop/dropped()``.
    @discardableResult
    public func dropReply(_ number: Int = 1, to opcode: Opcode? = nil) async -> ReplyDrop {
        let drop = ReplyDrop()
        let isArmed = await run { $0.arm(ReplyCountdown(drop, number: number, opcode: opcode)) }
        if !isArmed { drop.outcome.resolve(nil) }
        return drop
    }

    private func change(
        _ directions: Directions, _ reach: Reach, _ change: @escaping @Sendable (inout Conditions) -> Void
    ) async {
        await run { $0.change(directions, reach, change) }
    }
}
