/// Computes until when a session is guaranteed to exist, from the requests that were answered.
///
/// This is a pure value, without a clock or I/O. Its driver records what happened, with instants taken before a request
/// was sent and after its answer arrived, and reads ``validUntil``.
///
/// The result is not simply one session timeout after the last answer. A follower that is cut off from its peers
/// continues to answer pings and reads for up to its `syncLimit`, although the leader may have ended the session.
/// Acknowledged writes do not keep a session alive either: the leader hears of a session only when it connects, and
/// from the activity that followers *relay* in their answers to the leader's pings, every half tick. But what a
/// follower relays reaches the leader in order with the writes that it forwards. So once a write is committed,
/// everything that was relayed before it has reached the leader; and whatever was answered half a tick before the write
/// was sent had been relayed by then. This leads to the following terms:
///
/// - *proof*: a write that succeeded; *activity*: any request that was answered in this connection, with success or
///   not;
/// - *confirmed*: a second proof shows that pings and relays were not late at the time of the first. The session exists
///   for its timeout, counted from the start of the latest activity that was answered at least ``relayAllowance``
///   before the first proof was sent;
/// - *provisional*: a single proof, with a larger allowance. The first acquire in an idle session has to rely on this;
/// - *floor*: a connection begins with a handshake that goes through the leader, so the timeout may be counted from an
///   instant before the handshake, without any relay. A proof in that connection shows that the leader had not been
///   deposed.
///
/// A simulation of late servers (`LeaseLatenessTests`) measures how much delay this tolerates, in fractions of the
/// session timeout T. A confirmed lease tolerates pings of the leader that are late by up to 0.3 T, or relays of the
/// followers that are late by up to 0.3 T, or both by up to 0.1 T. After a *stall*, which is a partition that heals or
/// a pause of a server that ends before any server is given up, it tolerates pings that are late by up to 0.15 T, or
/// relays that are late by up to T/12 more. A provisional lease tolerates a total delay of pings and relays of up to
/// T/3 less half a tick, and no stall. These figures are for a client that does not know the tick. One that knows it
/// allows for no more than half a tick, so a provisional lease tolerates a total delay of T/12.
///
/// With longer delays, a session may end while its lease still counts as valid: with relays late by 0.3 T after a
/// stall, this happened in 2 of 1000 schedules. It may also happen when the machine stops the clock. Fencing tokens
/// protect against these cases.
package struct LeaseClock<Instant: InstantProtocol & Sendable>: Hashable, Sendable where Instant.Duration == Duration {
    /// The rules that the result relies on. The simulation shows that each of them is needed, by leaving it out.
    package struct Rules: Hashable, Sendable {
        /// Whether a lease is confirmed by two proofs with some time between them, rather than by one.
        package var confirmsByTwoProofs = true
        /// Whether a lease is counted from when a request was sent, rather than from when its answer arrived, which may
        /// have been delayed.
        package var countsFromTheStart = true
        /// Whether only writes are proofs. Reads are also answered by followers that the leader has given up.
        package var provesByWritesOnly = true
        /// Whether an activity counts only after ``relayAllowance``, since it is relayed with the leader's next ping
        /// and not at once.
        package var allowsForRelay = true

        package init() {}
        package static var sound: Self { Self() }
    }

    /// The settings of a client.
    package struct Configuration: Hashable, Sendable {
        /// How much faster the server's clock may run, as a fraction.
        package var drift = 0.001
        /// The servers' tick, if it is known. Otherwise the session timeout is assumed to be the shortest that servers
        /// allow: two ticks.
        package var tick: Duration?

        package init() {}
    }

    package struct Answered: Hashable, Sendable {
        package var start: Instant
        package var end: Instant
    }

    /// Values derived from the session timeout. They are computed once for each connection, since every answer needs
    /// them.
    private struct Spans: Hashable, Sendable {
        var relayAllowance: Duration
        var proofSpacing: Duration
        /// The sum of `relayAllowance` and `proofSpacing`.
        var provisionalAllowance: Duration
        var half: Duration
        /// The shortest time between two answers that are kept.
        var grain: Duration
        var lifetime: Duration

        init(_ timeout: Duration, _ configuration: Configuration, _ rules: Rules) {
            relayAllowance =
                rules.allowsForRelay ? min(configuration.tick.map { $0 / 2 } ?? timeout / 4, timeout / 4) : .zero
            proofSpacing = timeout / 12
            provisionalAllowance = relayAllowance + proofSpacing
            half = timeout / 2
            grain = timeout / 64
            lifetime = timeout * (1 - configuration.drift)
        }
    }

    private let rules: Rules
    private let configuration: Configuration
    private var spans: Spans
    /// The session timeout that the servers agreed to.
    package private(set) var timeout: Duration
    /// The instant until which the session is guaranteed to exist and the lease is valid; `nil` if nothing has proven
    /// it yet.
    package private(set) var validUntil: Instant?
    /// The instant until which two proofs confirm the lease.
    package private(set) var confirmedUntil: Instant?

    /// The activities in the order of their answers. Like `proofs`, this has only some of them, with a minimum
    /// distance.
    package private(set) var activities: [Answered] = []
    package private(set) var proofs: [Answered] = []
    package private(set) var isConnected = false
    package private(set) var floor: Instant?
    /// The last instant at which there was certainly no connection.
    package private(set) var lastDown: Instant?
    /// The instant that ``validUntil`` is counted from.
    package private(set) var base: Instant?
    package private(set) var confirmedBase: Instant?

    package init(timeout: Duration, configuration: Configuration = .init(), rules: Rules = .sound) {
        self.timeout = timeout
        self.configuration = configuration
        self.rules = rules
        spans = Spans(timeout, configuration, rules)
    }

    /// How long before a write a request must have been answered for the leader to hear of it before the write: half a
    /// tick, which is the time between two of the leader's pings.
    package var relayAllowance: Duration { spans.relayAllowance }

    /// How far apart two proofs have to be for the second to confirm the first.
    package var proofSpacing: Duration { spans.proofSpacing }

    /// The earliest proof of this connection that no later one has confirmed.
    var firstUnconfirmedProof: Answered? {
        proofs.last.flatMap { last in proofs.first { $0.end > last.start.rewound(by: proofSpacing) } }
    }

    // MARK: Recording what happened

    /// Records that at `instant` there was neither a connection nor a handshake.
    package mutating func sawNoConnection(at instant: Instant) {
        lastDown = max(lastDown ?? instant, instant)
    }

    /// Records a new connection; `timeout` is the session timeout that the server agreed to this time.
    package mutating func connected(timeout: Duration) {
        // The last request of the previous connection was made before this handshake, too.
        let last = activities.last?.start
        floor = later(later(floor, lastDown), last)
        spans = Spans(timeout, configuration, rules)
        if timeout < self.timeout {
            validUntil = base.map { min(validUntil ?? $0, $0.advanced(by: spans.lifetime)) }
            confirmedUntil = confirmedBase.map { min(confirmedUntil ?? $0, $0.advanced(by: spans.lifetime)) }
        }
        self.timeout = timeout
        activities = []
        proofs = []
        isConnected = true
    }

    /// Records the loss of the connection. The next handshake may have begun already, so this says nothing about when
    /// that happens.
    package mutating func disconnected() {
        isConnected = false
    }

    /// Records that a request of this connection was answered, with success or not.
    ///
    /// - Parameters:
    ///   - start: an instant before the request was sent.
    ///   - end: an instant after the answer arrived.
    ///   - isProof: whether the request was a write that succeeded.
    ///   - least: how much of the lease a new grant needs. Zero while something is held, which relies on the stronger
    ///     evidence for as long as there is some. If less than this is left, the answer may extend the lease by
    ///     provisional evidence. Without this parameter, a session that wrote something half a timeout ago would have
    ///     to wait for a second proof, while one whose lease has run out would need only a single proof.
    package mutating func answered(
        from start: Instant, to end: Instant, isProof: Bool, least: Duration = .zero
    ) {
        guard isConnected, start <= end else { return }
        let start = rules.countsFromTheStart ? start : end
        if isProof || !rules.provesByWritesOnly { prove(start, end, least) }
        Self.keep(Answered(start: start, end: end), in: &activities, for: timeout, grain: spans.grain)
    }

    private mutating func prove(_ start: Instant, _ end: Instant, _ least: Duration) {
        defer { Self.keep(Answered(start: start, end: end), in: &proofs, for: timeout, grain: spans.grain) }
        let latestEnd = start.rewound(by: proofSpacing)
        let first = proofs.last { $0.end <= latestEnd }
        let proven = rules.confirmsByTwoProofs ? first?.start : start
        if let confirmed = latest(endedBy: proven?.rewound(by: relayAllowance)) {
            confirmedBase = max(confirmedBase ?? confirmed, confirmed)
            confirmedUntil = max(confirmedUntil ?? confirmed, confirmed.advanced(by: spans.lifetime))
            believe(confirmed)
        }
        // A lease that can be confirmed and has enough time left is not extended by weaker evidence.
        let isOfUse = validUntil.map { $0 > end.advanced(by: least) } ?? false
        guard first == nil || !isOfUse, isLively(before: start) else { return }
        if let provisional = latest(endedBy: start.rewound(by: spans.provisionalAllowance)) { believe(provisional) }
    }

    /// Returns whether anything was answered in the half of a session timeout before `start`. After a longer silence,
    /// the leader may be about to end the session.
    private func isLively(before start: Instant) -> Bool {
        let recently = start.rewound(by: spans.half)
        return activities.last.map { $0.end >= recently } ?? false || floor.map { $0 >= recently } ?? false
    }

    /// Returns the latest instant from which the session is known to have its whole timeout, judging by what was
    /// answered by `end`.
    private func latest(endedBy end: Instant?) -> Instant? {
        let answer = end.flatMap { end in activities.last { $0.end <= end } }
        return later(floor, answer?.start)
    }

    private mutating func believe(_ base: Instant) {
        self.base = max(self.base ?? base, base)
        let until = base.advanced(by: spans.lifetime)
        validUntil = max(validUntil ?? until, until)
    }

    private func later(_ one: Instant?, _ other: Instant?) -> Instant? {
        guard let one, let other else { return one ?? other }
        return max(one, other)
    }

    /// Adds an answer to those that are kept. To limit their number, drops answers that are too old or too close
    /// together. That may make the lease shorter, but never longer.
    ///
    /// This is a static method, since an instance method would need a copy of the clock, including the list that is
    /// about to change.
    private static func keep(
        _ answer: Answered, in answers: inout [Answered], for timeout: Duration, grain: Duration
    ) {
        let horizon = answer.end.rewound(by: timeout)
        // The latest of the answers that are too old is kept, since there may be none between it and the new one.
        while answers.count > 1, answers[1].end < horizon { answers.removeFirst() }
        if answers.count > 1, answers[answers.count - 2].end.duration(to: answer.end) < grain {
            answers.removeLast()
        }
        answers.append(answer)
    }
}

extension InstantProtocol where Duration == Swift.Duration {
    fileprivate func rewound(by duration: Duration) -> Self { advanced(by: .zero - duration) }
}
