/// The state of the session's lease: what it is proven by, when it ends, and when something is due. All values are
/// protected by the session's lock.
extension Session {
    /// How many requests maintain the lease in each session timeout, once it is fresh.
    package static var upkeepsPerTimeout: Int { 6 }

    package struct LeaseSettings: Sendable {
        package var clock = LeaseClock<Uptime>.Configuration()
        /// How long before the end of the lease its holders are told to stop; `nil` for a twentieth of the session
        /// timeout.
        package var stopMargin: Duration?
        /// How much of the lease a holder needs to begin anything, if that is more than the stop margin; at most a third
        /// of the session timeout.
        package var leastForHolder = Duration.zero

        package init() {}
    }

    /// How long the session's lease is valid, and how much of it a new grant needs.
    package struct Standing: Hashable, Sendable {
        /// The instant until which the session is guaranteed to exist; `nil` if nothing has proven it yet.
        package var validUntil: Uptime?
        /// The instant until which two proofs confirm the lease.
        package var confirmedUntil: Uptime?
        /// How much of the lease has to be left for a new grant.
        package var least: Duration

        /// Returns whether enough of the lease is left for a new grant. If not, the lease has to be extended first.
        ///
        /// - Parameter confirmed: Whether all of the lease has to be confirmed. A confirmed part of a provisional lease
        ///   may be so short that one late proof ends it.
        package func isValid(at now: Uptime, confirmed: Bool = false) -> Bool {
            guard let until = validUntil, !confirmed || confirmedUntil == until else { return false }
            return now + least < until
        }
    }

    /// A znode whose existence the session keeps proving, because it holds a grant or is next in line for one.
    struct ProvenNode {
        var node: NodePath
        /// Whether the ACL allows this client to read the znode. If not, no proof can contain it, since its check would
        /// fail; but the way in which a check fails tells whether the znode exists.
        var isReadable = true
        /// Whether the grant ends with the confirmed lease, even if a provisional one lasts longer.
        var needsConfirmedLease = false
        /// Called when the grant ends; `nil` if the znode does not hold one yet.
        var onEnd: (@Sendable (ProofEnd) -> Void)?
    }

    package enum ProofEnd: Hashable, Sendable {
        case leaseEnded
        case nodeIsGone
    }

    package struct ProvenNodeID: Hashable, Sendable { let key: UInt64 }

    /// Values derived from the session timeout. They are computed once for each connection, since each event of each
    /// contender needs them.
    struct Pace {
        /// How long before the end of the lease its holders are told to stop. It is at most a quarter of the session
        /// timeout that the servers agreed to, which may be much shorter than the requested one. With a larger margin,
        /// no lease would ever be long enough for a grant.
        let stopMargin: Duration
        /// How much of the lease a new grant needs: the stop margin, and the time for two proofs that extend the lease.
        let least: Duration
        /// The time between two requests that maintain the lease.
        let period: Duration
        /// The time between a proof and the one that confirms it: a little more than ``LeaseClock/proofSpacing``.
        let confirmation: Duration
        /// The longest standstill of the servers that a lease is meant to survive.
        let standstill: Duration
        /// The shortest time from the answer to the latest proof to the end of a lease that counts as fresh: the time
        /// until the next proof, a standstill, and the default stop margin.
        let freshness: Duration
        /// The time between two checks of whether there is a connection.
        let lookout: Duration

        init(_ clock: LeaseClock<Uptime>, _ settings: LeaseSettings) {
            let timeout = clock.timeout
            stopMargin = min(settings.stopMargin ?? timeout / 20, timeout / 4)
            least = max(stopMargin, min(settings.leastForHolder, timeout / 3)) + clock.proofSpacing * 1.5
            period = timeout / Session.upkeepsPerTimeout
            confirmation = clock.proofSpacing * 1.05
            standstill = timeout / 4
            freshness = period + standstill + timeout / 20
            lookout = timeout / 20
        }
    }

    /// The state of the lease, protected by the session's lock.
    struct Upkeep {
        private(set) var pace: Pace
        var clock: LeaseClock<Uptime>
        let settings: LeaseSettings
        var provenNodes = SlotArray<ProvenNode>()
        /// The number of proven nodes by which something is held.
        var holdings = 0
        /// The number of those that need a confirmed lease.
        private var confirmedHoldings = 0
        var timer: (id: TimerThread.ID, due: Uptime, number: UInt64)?
        var timersSet: UInt64 = 0
        var lastQuestion: Uptime?
        /// When the last request that was meant as a proof was made.
        var lastProof: Uptime?
        /// The time of the last check if it found no connection; otherwise `nil`.
        var lastDown: Uptime?
        var isProofUnderway = false
        /// The node at which the next proof continues, if there are too many for one proof.
        var nextProvenNode = 0
        /// The znode that was looked for last, of those that this client may not read.
        var lastUnreadableNode = 0

        init(_ settings: LeaseSettings, timeout: Duration) {
            self.settings = settings
            clock = LeaseClock(timeout: timeout, configuration: settings.clock)
            pace = Pace(clock, settings)
        }

        mutating func connected(timeout: Duration) {
            clock.connected(timeout: timeout)
            pace = Pace(clock, settings)
        }

        /// Records an answer; see ``LeaseClock/answered(from:to:isProof:least:)``. While nothing is held, enough of the
        /// lease has to be left for a grant that begins at any time until the next proof confirms this one.
        mutating func answered(from start: Uptime, to end: Uptime, isProof: Bool) {
            let least = holdings > 0 ? .zero : pace.least + pace.confirmation
            clock.answered(from: start, to: end, isProof: isProof, least: least)
        }

        var standing: Standing {
            Standing(validUntil: clock.validUntil, confirmedUntil: clock.confirmedUntil, least: pace.least)
        }

        var someParent: NodePath {
            var parent: NodePath?
            provenNodes.forEach { parent = parent ?? $1.node.parent }
            return parent ?? .root
        }

        /// Whether the lease has been extended as far as it can be. Each proof confirms the one before it, so the next
        /// one may take as long to follow as the last one did.
        var isFresh: Bool {
            guard let until = clock.confirmedUntil, until == clock.validUntil, let last = clock.proofs.last else {
                return false
            }
            // After a reconnect, the lease is not extended beyond what the handshake gives before two proofs follow on
            // an answer of that connection. With the usual pause between them, a holder with a large stop margin would
            // lose it.
            if let base = clock.base, let floor = clock.floor, base <= floor { return false }
            // A proof that was held up leaves less time than its start suggests.
            return until - last.end > pace.freshness
        }

        /// When the next request that maintains the lease is due; `nil` for at once.
        var nextQuestion: Uptime? {
            guard provenNodes.count > 0 else { return lastQuestion.map { $0 + pace.period } }
            if isFresh, let lastProof { return lastProof + pace.period }
            // Reads in between prove nothing. The lease is confirmed by a proof that comes some time after the last
            // one, which may have been any write, such as the creation of an entry.
            guard let end = clock.proofs.last?.end else { return lastProof.map { $0 + pace.confirmation } }
            let due = max(lastProof ?? end, end) + pace.confirmation
            // A write that came too soon to confirm the one ahead of it must not use up the time that a holder has left.
            // That includes the time for a standstill, unless a proof has been made since: slow servers would get
            // twice as many.
            guard let deadline, let first = clock.firstUnconfirmedProof?.end else { return due }
            let hasProvenSince = lastProof.map { $0 > first } ?? false
            let reserve = pace.confirmation + (hasProvenSince ? .zero : pace.standstill)
            guard deadline < due + reserve else { return due }
            return max(lastProof ?? first, first) + pace.confirmation
        }

        /// Records that the request which was due is made.
        ///
        /// - Returns: Whether it is a proof, rather than a read.
        mutating func beginQuestion(at now: Uptime) -> Bool {
            lastQuestion = now
            guard provenNodes.count > 0 else { return false }
            lastProof = now
            defer { isProofUnderway = true }
            return !isProofUnderway
        }

        /// When the first holder has to be told to stop.
        var deadline: Uptime? { holdings > 0 ? deadline(confirmed: confirmedHoldings > 0) : nil }

        private func deadline(confirmed: Bool) -> Uptime? {
            validUntil(confirmed: confirmed).map { $0 - pace.stopMargin }
        }

        func validUntil(confirmed: Bool) -> Uptime? { confirmed ? clock.confirmedUntil : clock.validUntil }

        mutating func add(_ provenNode: ProvenNode) -> ProvenNodeID {
            count(provenNode, as: 1)
            return ProvenNodeID(key: provenNodes.insert(provenNode))
        }

        mutating func remove(_ id: ProvenNodeID) -> ProvenNode? {
            let provenNode = provenNodes.remove(id.key)
            if let provenNode { count(provenNode, as: -1) }
            return provenNode
        }

        private mutating func count(_ provenNode: ProvenNode, as change: Int) {
            guard provenNode.onEnd != nil else { return }
            holdings += change
            if provenNode.needsConfirmedLease { confirmedHoldings += change }
        }

        /// Ends the grants whose deadline has come, and returns the handlers to call.
        mutating func endHoldings(at now: Uptime) -> [@Sendable (ProofEnd) -> Void] {
            guard let first = deadline, first <= now else { return [] }
            let endsAll = deadline(confirmed: false).map { $0 <= now } ?? true
            var ended: [@Sendable (ProofEnd) -> Void] = []
            provenNodes.update { provenNode in
                guard let onEnd = provenNode.onEnd, endsAll || provenNode.needsConfirmedLease else { return }
                ended.append(onEnd)
                provenNode.onEnd = nil
            }
            holdings -= ended.count
            confirmedHoldings = 0
            return ended
        }
    }
}
