/// Computes how long a session is guaranteed to exist, based on the responses that it has received.
///
/// This is a pure value type that neither reads a clock nor performs I/O. Its driver records each request, with
/// timestamps taken before the request was sent and after the response arrived, and then reads ``validUntil``.
///
/// The result is not simply one session timeout after the last response. A follower that is partitioned from its peers
/// keeps responding to pings and reads for up to its `syncLimit`, even though the leader may have expired the session.
/// Acknowledged writes do not keep a session alive either. The leader learns that a session is active only when the
/// session connects, or when a follower *relays* its activity in response to the leader's ping, every half tick.
///
/// However, a follower's relays reach the leader in order with the writes that the follower forwards. Once a write is
/// committed, every earlier relay has therefore reached the leader, and those relays cover every request that received
/// its response at least half a tick before the write was sent. The calculation uses these terms:
///
/// - A *quorum write* is a write that succeeded.
/// - An *activity* is any request that received a response on the current connection, whether or not it succeeded.
/// - A lease is *confirmed* when a second quorum write shows that pings and relays were on time when the first was
///   sent. The session then exists for one timeout, measured from the start of the latest activity whose response
///   arrived at least ``relayAllowance`` before the first write was sent.
/// - A lease is *provisional* when it is based on a single quorum write, with a larger allowance. The first acquisition
///   in an idle session has to rely on a provisional lease.
/// - The *floor* is an instant before the connection's handshake. The handshake goes through the leader, so the timeout
///   can be measured from the floor without any relay. A quorum write on that connection shows that the leader had not
///   been deposed.
///
/// `LeaseLatenessTests` simulates slow servers to measure how much delay a lease tolerates, as a fraction of the
/// session timeout T. In these results, a *stall* is a partition or a server pause that ends before any server is
/// dropped from the ensemble.
///
/// - A confirmed lease tolerates leader pings that are up to 0.3 T late, follower relays that are up to 0.3 T late, or
///   both up to 0.1 T late.
/// - After a stall, a confirmed lease tolerates pings that are up to 0.15 T late, or relays that are late by up to a
///   further T/12.
/// - A provisional lease tolerates a combined ping and relay delay of up to T/3 minus half a tick, and does not
///   tolerate a stall.
///
/// These figures apply to a client that does not know the servers' tick. A client that knows it allows for only half a
/// tick, so its provisional lease tolerates a combined delay of T/12.
///
/// With longer delays, a session can expire while its lease is still considered valid. With relays 0.3 T late after a
/// stall, this happened in 2 of 1,000 schedules. It can also happen if the machine's clock stops. Fencing tokens
/// protect against these cases.
package struct LeaseClock<Instant: InstantProtocol & Sendable>: Hashable, Sendable where Instant.Duration == Duration {
    /// Deliberate bugs for mutation testing. All switches are off in production. The simulation injects each bug to
    /// show that the corresponding safeguard is necessary.
    package struct InjectedBugs: Hashable, Sendable {
        /// Confirms a lease with a single quorum write instead of two that are spaced apart.
        package var confirmsAfterOneWrite = false
        /// Measures the lease from when a response arrived, which may have been delayed, instead of
        /// from when the request was sent.
        package var countsFromResponseTime = false
        /// Treats reads as quorum writes, although a follower that the leader has dropped still
        /// responds to reads.
        package var treatsReadsAsWrites = false
        /// Counts an activity immediately instead of after ``LeaseClock/relayAllowance``, although
        /// the follower relays it only at the leader's next ping.
        package var assumesInstantRelay = false

        package init() {}
        package static var none: Self { Self() }
    }

    /// The client's lease settings.
    package struct Configuration: Hashable, Sendable {
        /// How much faster the server's clock may run than the client's, as a fraction.
        package var drift = 0.001
        /// The servers' tick time, if known. If `nil`, the session timeout is assumed to be two ticks, the minimum that
        /// servers allow by default.
        package var tick: Duration?

        package init() {}
    }

    package struct RoundTrip: Hashable, Sendable {
        package var start: Instant
        package var end: Instant
    }

    /// Intervals derived from the session timeout. They are computed once per connection, because every response needs
    /// them.
    private struct Intervals: Hashable, Sendable {
        var relayAllowance: Duration
        var writeSpacing: Duration
        /// The sum of `relayAllowance` and `writeSpacing`.
        var provisionalAllowance: Duration
        var half: Duration
        /// The minimum interval between two stored responses.
        var resolution: Duration
        var lifetime: Duration

        init(_ timeout: Duration, _ configuration: Configuration, _ injectedBugs: InjectedBugs) {
            // This assumes a session timeout of at least two ticks, which is the servers' default minimum.
            let longestHalfTick = timeout / 4
            let halfTick = configuration.tick.map { $0 / 2 } ?? longestHalfTick
            relayAllowance = injectedBugs.assumesInstantRelay ? .zero : min(halfTick, longestHalfTick)
            writeSpacing = timeout / 12
            provisionalAllowance = relayAllowance + writeSpacing
            half = timeout / 2
            resolution = timeout / 64
            lifetime = timeout * (1 - configuration.drift)
        }
    }

    private let injectedBugs: InjectedBugs
    private let configuration: Configuration
    private var intervals: Intervals
    /// The negotiated session timeout.
    package private(set) var timeout: Duration
    /// The instant until which the session is guaranteed to exist and the lease is valid, or `nil` if no quorum write
    /// has established that yet.
    package private(set) var validUntil: Instant?
    /// The end of the confirmed lease, which is backed by two quorum writes.
    package private(set) var confirmedUntil: Instant?

    /// The activities, ordered by when their responses arrived. Like `quorumWrites`, this is only a sample, with a
    /// minimum interval between entries.
    package private(set) var activities: [RoundTrip] = []
    package private(set) var quorumWrites: [RoundTrip] = []
    package private(set) var isConnected = false
    package private(set) var floor: Instant?
    /// The last instant at which the session was known to be disconnected.
    package private(set) var lastSeenDisconnected: Instant?
    /// The instant from which ``validUntil`` is measured.
    package private(set) var base: Instant?
    package private(set) var confirmedBase: Instant?

    package init(timeout: Duration, configuration: Configuration = .init(), injectedBugs: InjectedBugs = .none) {
        self.timeout = timeout
        self.configuration = configuration
        self.injectedBugs = injectedBugs
        intervals = Intervals(timeout, configuration, injectedBugs)
    }

    /// How long before a write a response must have arrived for the leader to learn of that activity before the write.
    /// This is half a tick, the interval between the leader's pings.
    package var relayAllowance: Duration { intervals.relayAllowance }

    /// The minimum interval between two quorum writes for the second to confirm the first.
    package var writeSpacing: Duration { intervals.writeSpacing }

    /// The earliest quorum write on this connection that no later write has confirmed.
    var firstUnconfirmedWrite: RoundTrip? {
        guard let latestConfirmedEnd = quorumWrites.last?.start.rewound(by: writeSpacing) else { return nil }
        // Search from the end, because a busy session has many confirmed writes and few others.
        guard let lastConfirmed = quorumWrites.lastIndex(where: { $0.end <= latestConfirmedEnd }) else {
            return quorumWrites.first
        }
        return quorumWrites[(lastConfirmed + 1)...].first
    }

    // MARK: Recording events

    /// Records that the handshake of the next connection had not been sent by `instant`.
    package mutating func recordNoConnection(at instant: Instant) {
        lastSeenDisconnected = max(lastSeenDisconnected ?? instant, instant)
    }

    /// Records a new connection. `timeout` is the session timeout that was negotiated for it.
    package mutating func connected(timeout: Duration) {
        // The *floor* is the latest instant that is known to precede this handshake. A handshake renews the session, so
        // the lease can count from the floor once a quorum write has succeeded on this connection. The last request on
        // the previous connection also precedes the handshake, so it can raise the floor.
        let last = activities.last?.start
        floor = later(later(floor, lastSeenDisconnected), last)
        intervals = Intervals(timeout, configuration, injectedBugs)
        if timeout < self.timeout {
            // The new server has negotiated a shorter timeout, which also shortens the existing lease. Each end of the
            // lease is measured again from its base, the instant from which it counts.
            validUntil = base.map { min(validUntil ?? $0, $0.advanced(by: intervals.lifetime)) }
            confirmedUntil = confirmedBase.map { min(confirmedUntil ?? $0, $0.advanced(by: intervals.lifetime)) }
        }
        self.timeout = timeout
        activities = []
        quorumWrites = []
        isConnected = true
    }

    /// Records that the connection was lost. The next handshake may already have started, so this does not establish a
    /// lower bound for its time.
    package mutating func disconnected() {
        isConnected = false
    }

    /// Records a response on the current connection, whether or not the request succeeded.
    ///
    /// - Parameters:
    ///   - start: An instant before the request was sent.
    ///   - end: An instant after the response arrived.
    ///   - isQuorumWrite: Whether the request was a write that succeeded.
    ///   - minimumRemaining: The remaining lease time that a new grant requires. If less remains, the response may
    ///     extend the lease provisionally. Without this, a session that last wrote half a timeout ago would have to
    ///     wait for a second quorum write, while a session whose lease had expired would need only one. Pass zero while
    ///     a grant is held, so that the holder relies on the confirmed lease for as long as it lasts.
    package mutating func recordResponse(
        from start: Instant, to end: Instant, isQuorumWrite: Bool, minimumRemaining: Duration = .zero
    ) {
        guard isConnected, start <= end else { return }
        let start = injectedBugs.countsFromResponseTime ? end : start
        if isQuorumWrite || injectedBugs.treatsReadsAsWrites { recordQuorumWrite(start, end, minimumRemaining) }
        Self.keep(RoundTrip(start: start, end: end), in: &activities, for: timeout, resolution: intervals.resolution)
    }

    /// Extends the lease after a quorum write.
    ///
    /// The leader learns of the session's requests when a follower *relays* that activity, and a committed write shows
    /// that the earlier relays have arrived. A lease is *confirmed* if a second write shows that they were on time, and
    /// *provisional* if it is based on a single write with a larger allowance for delays.
    ///
    /// This write confirms the latest one that ended at least ``writeSpacing`` before it started. If there is none, it
    /// confirms only the ``floor``, an instant before the handshake, which needs no relay. It may also extend the lease
    /// provisionally by itself.
    private mutating func recordQuorumWrite(_ start: Instant, _ end: Instant, _ minimumRemaining: Duration) {
        defer {
            Self.keep(
                RoundTrip(start: start, end: end), in: &quorumWrites, for: timeout, resolution: intervals.resolution)
        }

        let latestEnd = start.rewound(by: writeSpacing)
        let confirmedWrite = quorumWrites.last { $0.end <= latestEnd }
        let verifiedStart = injectedBugs.confirmsAfterOneWrite ? start : confirmedWrite?.start
        if let confirmed = latest(endedBy: verifiedStart?.rewound(by: relayAllowance)) {
            confirmedBase = max(confirmedBase ?? confirmed, confirmed)
            confirmedUntil = max(confirmedUntil ?? confirmed, confirmed.advanced(by: intervals.lifetime))
            extendLease(confirmed)
        }

        // Do not extend a lease provisionally if it can be confirmed and has enough time left.
        let hasEnoughTime = validUntil.map { $0 > end.advanced(by: minimumRemaining) } ?? false
        guard confirmedWrite == nil || !hasEnoughTime, wasRecentlyActive(before: start) else { return }
        if let provisional = latest(endedBy: start.rewound(by: intervals.provisionalAllowance)) {
            extendLease(provisional)
        }
    }

    /// Returns whether there was a response or a handshake in the half session timeout before `start`. After a longer
    /// gap, the leader may be about to expire the session.
    private func wasRecentlyActive(before start: Instant) -> Bool {
        let recently = start.rewound(by: intervals.half)
        if let last = activities.last, last.end >= recently { return true }
        if let floor, floor >= recently { return true }
        return false
    }

    /// Returns the latest instant from which the session is known to have its full timeout, based on the responses that
    /// had arrived by `end`.
    private func latest(endedBy end: Instant?) -> Instant? {
        let response = end.flatMap { end in activities.last { $0.end <= end } }
        return later(floor, response?.start)
    }

    private mutating func extendLease(_ base: Instant) {
        self.base = max(self.base ?? base, base)
        let until = base.advanced(by: intervals.lifetime)
        validUntil = max(validUntil ?? until, until)
    }

    private func later(_ one: Instant?, _ other: Instant?) -> Instant? {
        guard let one, let other else { return one ?? other }
        return max(one, other)
    }

    /// Appends a response to a history. To bound the history's size, drops entries that are too old or too close
    /// together, which can shorten the lease but never lengthen it.
    ///
    /// This method is static because an instance method would require a copy of the clock, including the array that is
    /// about to be modified.
    private static func keep(
        _ response: RoundTrip, in history: inout [RoundTrip], for timeout: Duration, resolution: Duration
    ) {
        let horizon = response.end.rewound(by: timeout)
        // Keep the most recent of the expired entries, because there may be no other entry between it and the new one.
        while history.count > 1, history[1].end < horizon { history.removeFirst() }
        if history.count > 1, history[history.count - 2].end.duration(to: response.end) < resolution {
            history.removeLast()
        }
        history.append(response)
    }
}

extension InstantProtocol where Duration == Swift.Duration {
    fileprivate func rewound(by duration: Duration) -> Self { advanced(by: .zero - duration) }
}
