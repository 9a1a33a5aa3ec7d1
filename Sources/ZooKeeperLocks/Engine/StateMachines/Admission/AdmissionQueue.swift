import ZooKeeper

/// Decides when the lock calls of a session may enter their queues. It is a pure value, with no clock or I/O.
///
/// A call is admitted when the ``EntryWindow`` has room for its requests and the session has room for its ephemeral
/// znodes. It keeps its share of the window until it holds the lock or waits for it, and keeps its room until its
/// znodes are deleted. Calls are admitted in the order of their arrival, except that two rules keep them from blocking
/// the holders that they are waiting for:
///
/// - A nested call goes ahead of less deeply nested ones, and may use room that they may not. Outer calls leave 1/16 of
///   the limit free, and each level of nesting leaves half as much as the level outside it.
/// - Once contenders that wait for other contenders take half of the room, or are about to run out of watches, the
///   session is *crowded*. A call for a lock that already has such waiters is then *deferred* until half of them have
///   left, and lets other calls pass. The same applies to a nested call that needs the reserve, which the holder of
///   that lock may need too.
struct AdmissionQueue<Waiter> {
    enum Verdict: Hashable {
        case admitted, queued
        /// The call does not wait, and there is no room now.
        case noRoom
        case neverFits
    }

    struct Ticket {
        enum Stage { case queued, deferred, entering, waiting, settled }

        var demand: AdmissionDemand
        var stage = Stage.queued
        /// Set until the call is admitted.
        var waiter: Waiter?
        /// The order of arrival.
        var number: UInt64 = 0

        var level: Int { min(demand.caller.depth, AdmissionQueue.levelCount - 1) }
    }

    /// The session's contenders for one lock that has a queue.
    struct Crowd {
        var waiters = 0
        var deferred = Line()
        /// The number of waiters at which the deferred calls resume, or `nil` if they have resumed.
        var resumesAt: Int?
    }

    /// The lines of one nesting level. The head of one line cannot hide an earlier call that may pass it.
    enum Lane: Int, CaseIterable {
        case ordinary
        /// Calls that fail instead of waiting for room.
        case tries
        /// The first deferred call of each lock whose calls have resumed.
        case resumed
        /// Nested calls that need more than their level's share. Smaller nested calls may pass them, because that is
        /// how their holders finish and free the room.
        case large
    }

    static var levelCount: Int { 8 }
    /// Limits the entries in flight that use a reserve. Until their responses arrive, any of them may be a waiter.
    private static var maximumWeightInReserve: Int { 16 }

    let limit: Int
    private(set) var reservedBytes = 0
    var window = EntryWindow()
    var tickets = SlotArray<Ticket>()
    /// The lines, by level and then by lane, up to the deepest level at which a call has had to wait.
    var lines: [Line] = []
    var crowds: [NodePath: Crowd] = [:]
    /// The number of calls that are in a line or deferred.
    private(set) var queuedCount = 0
    /// How many of those are deferred.
    var deferredCount = 0
    /// The size of the first call that lacked room in the most recent search, or `nil` if none did.
    var blockedBytes: Int?
    /// Alternates, so that a steady stream of nested calls cannot take the whole window.
    var prefersEarliestCall = false
    private var admittedCounts = [Int](repeating: 0, count: levelCount)
    private var enteringWeights = [Int](repeating: 0, count: levelCount)
    private var waitingBytes = 0
    private var lastNumber: UInt64 = 0

    init(limit: Int) {
        self.limit = limit
    }

    var isShortOfRoom: Bool { blockedBytes != nil }

    // MARK: Requesting admission

    /// Adds a call. Unless it is admitted or queued, the ticket is not valid.
    ///
    /// - Parameters:
    ///   - otherBytes: The size of the session's ephemeral znodes that no ticket covers.
    ///   - mayOvertake: Whether every call that was admitted earlier has already sent its requests.
    mutating func request(
        _ demand: AdmissionDemand, for waiter: Waiter, otherBytes: Int, mayOvertake: Bool
    ) -> (ticket: AdmissionTicket, verdict: Verdict) {
        guard demand.bytes + demand.caller.heldBytes <= limit else { return (AdmissionTicket(key: .max), .neverFits) }
        var ticket = Ticket(demand: demand)
        if mayOvertake, queuedCount == 0, window.hasRoom, !isCrowded(for: ticket, otherBytes: otherBytes),
            fits(ticket, otherBytes: otherBytes)
        {
            ticket.stage = .entering
            reserve(for: ticket)
            return (AdmissionTicket(key: tickets.insert(ticket)), .admitted)
        }
        lastNumber += 1
        (ticket.waiter, ticket.number) = (waiter, lastNumber)
        let key = tickets.insert(ticket)
        queuedCount += 1
        enqueue(key, ticket)
        return (AdmissionTicket(key: key), .queued)
    }

    /// Treats a queued call as nested at least this deeply, because a nested call now depends on it.
    mutating func deepen(_ id: AdmissionTicket, to depth: Int) {
        guard var ticket = tickets[id.key], ticket.stage == .queued else { return }
        let level = ticket.level
        ticket.demand.caller.depth = max(ticket.demand.caller.depth, depth)
        tickets[id.key] = ticket
        if ticket.level != level { enqueue(id.key, ticket) }
    }

    /// Returns the room that calls at this level leave free for more deeply nested ones.
    func reserve(atLevel level: Int) -> Int { level == Self.levelCount - 1 ? 0 : (limit / 16) >> level }

    /// Returns the room that would remain if the call were admitted.
    private func room(after ticket: Ticket, otherBytes: Int) -> Int {
        limit - otherBytes - reservedBytes - ticket.demand.bytes
    }

    private func needsReserve(_ ticket: Ticket, otherBytes: Int) -> Bool {
        ticket.level > 0 && room(after: ticket, otherBytes: otherBytes) < reserve(atLevel: ticket.level - 1)
    }

    /// Returns whether the call must be deferred if its lock has waiters.
    func isCrowded(for ticket: Ticket, otherBytes: Int) -> Bool {
        // Each contender also has a watch of the same size as its znode. A holder can do without, but a waiter cannot.
        let isShortOfWatches =
            reservedBytes >= Session.watchBudget - Session.watchBudget / 8
            && waitingBytes >= Session.watchBudget / 8 / 2
        return waitingBytes >= limit / 2 || isShortOfWatches || needsReserve(ticket, otherBytes: otherBytes)
    }

    func fits(_ ticket: Ticket, otherBytes: Int) -> Bool {
        if ticket.demand.waits, needsReserve(ticket, otherBytes: otherBytes),
            enteringWeights[ticket.level] >= Self.maximumWeightInReserve
        {
            return false
        }
        let free = room(after: ticket, otherBytes: otherBytes)
        if free >= reserve(atLevel: ticket.level) { return true }
        // One call at a time may exceed the share of its level, which may be too small for it.
        if ticket.demand.outlastsTicket, ticket.level == 0, otherBytes > 0 { return false }
        return free >= 0 && admittedCounts[ticket.level...].allSatisfy { $0 == 0 }
    }

    private mutating func reserve(for ticket: Ticket) {
        reservedBytes += ticket.demand.bytes
        admittedCounts[ticket.level] += 1
        enteringWeights[ticket.level] += ticket.demand.weight
        window.begin(weight: ticket.demand.weight)
    }

    /// Admits a queued call, and returns its waiter.
    mutating func admit(_ key: UInt64) -> Waiter? {
        guard var ticket = tickets[key] else { return nil }
        let (waiter, wasDeferred) = (ticket.waiter.take(), ticket.stage == .deferred)
        ticket.stage = .entering
        tickets[key] = ticket
        prefersEarliestCall.toggle()
        reserve(for: ticket)
        dequeue(ticket, wasDeferred: wasDeferred)
        return waiter
    }

    /// Removes a queued call that is not deferred, and returns its waiter.
    mutating func reject(_ key: UInt64) -> Waiter? {
        guard let ticket = tickets.remove(key) else { return nil }
        dequeue(ticket, wasDeferred: false)
        return ticket.waiter
    }

    private mutating func dequeue(_ ticket: Ticket, wasDeferred: Bool) {
        queuedCount -= 1
        if wasDeferred {
            deferredCount -= 1
            updateCrowd(at: ticket.demand.path)
        }
        if queuedCount == 0 { (lines, blockedBytes) = ([], nil) }
    }

    // MARK: After admission

    /// The session's most recent measurements, which size the window.
    struct Conditions {
        var writeLatency: Duration?
        var sessionTimeout: Duration
    }

    /// Records that a call has entered its queue, or no longer waits there.
    ///
    /// - Parameter isWaiting: Whether the call now waits for other contenders.
    mutating func settle(_ id: AdmissionTicket, isWaiting: Bool, _ conditions: Conditions) {
        guard let ticket = tickets[id.key], ticket.stage == .entering || ticket.stage == .waiting && !isWaiting else {
            return
        }
        tickets.change(id.key) { $0.stage = isWaiting ? .waiting : .settled }
        endStage(of: ticket, isWaiting: isWaiting, conditions)
    }

    private mutating func endStage(of ticket: Ticket, isWaiting: Bool, _ conditions: Conditions) {
        let previous = ticket.stage
        if previous == .entering {
            enteringWeights[ticket.level] -= ticket.demand.weight
            window.end(
                weight: ticket.demand.weight, latency: conditions.writeLatency,
                sessionTimeout: conditions.sessionTimeout, hasBacklog: queuedCount > deferredCount && !isShortOfRoom)
        }
        guard isWaiting || previous == .waiting else { return }
        waitingBytes += isWaiting ? ticket.demand.bytes : -ticket.demand.bytes
        crowds[ticket.demand.path, default: Crowd()].waiters += isWaiting ? 1 : -1
        if !isWaiting { updateCrowd(at: ticket.demand.path) }
    }

    /// Takes room for znodes that the ledger is about to count, first from the reservation of an admitted call.
    ///
    /// - Returns: The number of bytes taken from that reservation, or `nil` if there is not enough room.
    mutating func draw(_ bytes: Int, from id: AdmissionTicket?, otherBytes: Int) -> Int? {
        guard bytes > 0 else { return 0 }
        let ticket = id.flatMap { tickets[$0.key] }
        let drawn = min(bytes, ticket?.demand.bytes ?? 0)
        let free = limit - otherBytes - reservedBytes - (bytes - drawn)
        guard drawn == bytes || free >= ticket.map({ reserve(atLevel: $0.level) }) ?? 0 else { return nil }
        if let id { changeReservation(of: id, by: -drawn) }
        return drawn
    }

    mutating func changeReservation(of id: AdmissionTicket, by bytes: Int) {
        guard tickets[id.key] != nil else { return }
        tickets.change(id.key) { $0.demand.bytes += bytes }
        reservedBytes += bytes
    }

    /// Removes a call, which has either not been admitted or has deleted its znodes.
    ///
    /// - Returns: The waiter of a call that had not been admitted.
    mutating func remove(_ id: AdmissionTicket, _ conditions: Conditions) -> Waiter? {
        guard let ticket = tickets.remove(id.key) else { return nil }
        guard ticket.waiter == nil else {
            dequeue(ticket, wasDeferred: ticket.stage == .deferred)
            return ticket.waiter
        }
        endStage(of: ticket, isWaiting: false, conditions)
        reservedBytes -= ticket.demand.bytes
        admittedCounts[ticket.level] -= 1
        return nil
    }

    // MARK: Inspection

    /// The waiters of all calls that have not been admitted, in the order of their arrival.
    var waiters: [Waiter] {
        guard queuedCount > 0 else { return [] }
        var queued: [(number: UInt64, waiter: Waiter)] = []
        tickets.forEach { _, ticket in if let waiter = ticket.waiter { queued.append((ticket.number, waiter)) } }
        return queued.sorted { $0.number < $1.number }.map(\.waiter)
    }

    /// The number of the most recent arrival, for ``hasQueuedCall(upTo:)``.
    var lastArrival: UInt64 { lastNumber }

    /// Returns why a call has not been admitted, or `nil` if it has.
    func obstacle(for id: AdmissionTicket) -> AdmissionObstacle? {
        guard let ticket = tickets[id.key], ticket.waiter != nil else { return nil }
        if ticket.stage == .deferred, let waiters = crowds[ticket.demand.path]?.waiters, waiters > 0 {
            return .waiters(waiters)
        }
        return isShortOfRoom ? .noRoom : .backlog
    }
}
