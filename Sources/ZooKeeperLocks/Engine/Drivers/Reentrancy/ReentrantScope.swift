import Locking
import ZooKeeper

/// The running body of a `withLock` of a reentrant lock, which a `withLock` of the same lock inside it may join.
/// Read/write locks and semaphores have such scopes, too.
///
/// Scopes form a tree. The outermost scope has acquired the lease. Each other scope has joined the one around it, or
/// has a lease of its own, if it needed more permits than that one has. A scope admits scopes in the order in which
/// they ask, as the lock itself would: one at a time, readers together, or as many as its permits allow. So the tasks
/// that a body starts (`async let`, a group, `Task { }`), which all inherit the body's scope, exclude each other where
/// necessary, and a chain of calls does not wait for itself. The body goes on while a task that it has started is
/// inside: the body is the holder, and has admitted the task.
///
/// A scope that ends admits no more scopes, and waits for those that are inside. A scope that was still waiting to be
/// admitted then asks the scope around the one that ended, or enters the queue.
final class ReentrantScope: Sendable {
    /// The path and the client of a lock. Only leases of the same client, and so of the same session, are joined.
    struct Key: Hashable, Sendable {
        private let client: ObjectIdentifier
        private let path: NodePath

        init(_ entrance: QueueEntrance) {
            client = ObjectIdentifier(entrance.client)
            path = entrance.path
        }
    }

    /// The result of asking to be admitted.
    enum Admission: Sendable {
        case admitted
        /// The scope has ended.
        case ended
        case timedOut(ahead: Int)
        case cancelled
        case lost(LossReason)
    }

    private struct State {
        /// `nil` if the scope has ended.
        var lease: Lease?
        /// The number of scopes inside, and the share of this scope that they take together.
        var inside = 0
        var taken = 0
        var waiting: [(ticket: Int, share: Int, turn: Promise<Admission>)] = []
        var nextTicket = 0

        mutating func admit(_ share: Int) {
            inside += 1
            taken += share
        }
    }

    /// The size of a scope that does not count permits.
    private static let whole = 1 << 30

    /// The share of a scope that a claim takes. Scopes may be inside together if their shares fit.
    private static func share(of claim: Claim) -> Int {
        switch claim {
        case .exclusive, .write: whole
        case .read: 1
        case .permits(let count): count
        }
    }

    /// The scopes around the running code: for each lock, the innermost one.
    @TaskLocal static var innermost: [Key: ReentrantScope] = [:]

    private let key: Key
    /// The scope of the same lock around this one.
    private let around: ReentrantScope?
    /// Whether this scope has joined the one around it, and shares its lease.
    private let hasJoined: Bool
    /// The claim that the body has asked for.
    private let asked: Claim
    private let room: Int
    private let state: Locked<State>
    /// Resolved when the scope has ended and no other scope is inside.
    private let isVacant = Promise<Void>()

    /// Creates the scope of a body that runs under a lease of its own.
    convenience init(_ lease: Lease, of entrance: QueueEntrance, within around: ReentrantScope?) {
        self.init(lease, entrance, around, hasJoined: false)
    }

    /// Creates the scope of a body that has joined another one.
    convenience init(_ lease: Lease, of entrance: QueueEntrance, joining around: ReentrantScope) {
        self.init(lease, entrance, around, hasJoined: true)
    }

    private init(_ lease: Lease, _ entrance: QueueEntrance, _ around: ReentrantScope?, hasJoined: Bool) {
        key = Key(entrance)
        self.around = around
        self.hasJoined = hasJoined
        asked = entrance.policy.claim
        room = if case .permits(let count) = asked { count } else { Self.whole }
        state = Locked(State(lease: lease))
    }

    /// The lease that this scope shares; `nil` if the scope has ended, or the lease was released by hand.
    var lease: Lease? {
        let lease = state.withLock { $0.lease }
        return lease?.isGivenBack == false ? lease : nil
    }

    /// The claim that other scopes may share. A writer that has become a reader only reads, and so does everything that
    /// has joined it.
    var claim: Claim { lease?.claim == .read ? .read : asked }

    /// Starts a body inside `scope`, in addition to the scopes around the running code.
    static func start(
        in scope: ReentrantScope?, _ start: () -> Task<Void, any Error>
    ) -> Task<Void, any Error> {
        guard let scope else { return start() }
        // Scopes that have ended are left out: a task that was started in one may live for a long time.
        var scopes = innermost.filter { $0.value.nearestOpen != nil }
        scopes[scope.key] = scope
        return $innermost.withValue(scopes, operation: start)
    }

    /// This scope, or the nearest one around it that has not ended.
    var nearestOpen: ReentrantScope? {
        var scope: ReentrantScope? = self
        while let current = scope, current.lease == nil { scope = current.around }
        return scope
    }

    /// The permits that the running task has by this scope and those around it; `nil` if it has none. A lease that
    /// several scopes share counts once.
    var heldPermits: HeldPermits? {
        HeldPermits(of: sequence(first: self, next: \.around).compactMap(\.lease))
    }

    // MARK: Coming in

    /// Waits until this scope admits a scope with `claim`.
    ///
    /// - Parameter deadline: The end of the wait; `nil` for no limit. If it has passed, the scope is admitted at once
    ///   or not at all.
    func admit(as claim: Claim, until deadline: ContinuousClock.Instant?) async -> Admission {
        let share = Self.share(of: claim)
        let mayWait = deadline.map { $0 > .now } ?? true
        let entry = state.withLock { state -> Result<(ticket: Int, turn: Promise<Admission>), Refused> in
            if state.lease == nil { return .failure(Refused(admission: .ended)) }
            guard state.taken + share > room || !state.waiting.isEmpty else {
                state.admit(share)
                return .failure(Refused(admission: .admitted))
            }
            guard mayWait else {
                return .failure(Refused(admission: .timedOut(ahead: state.waiting.count + state.inside)))
            }
            let entry = (ticket: state.nextTicket, turn: Promise<Admission>())
            state.nextTicket += 1
            state.waiting.append((entry.ticket, share, entry.turn))
            return .success(entry)
        }
        switch entry {
        case .failure(let decided): return decided.admission
        case .success(let entry): return await wait(entry.ticket, entry.turn, until: deadline)
        }
    }

    private struct Refused: Error { var admission: Admission }

    private func wait(
        _ ticket: Int, _ turn: Promise<Admission>, until deadline: ContinuousClock.Instant?
    ) async -> Admission {
        let timer = deadline.map { deadline in
            TimerThread.shared.schedule(at: deadline) { [self] in
                withdraw(ticket) { .timedOut(ahead: $0) }
            }
        }
        defer { if let timer { TimerThread.shared.cancel(timer) } }
        // A loss cancels the body, but not the unstructured tasks that it has started.
        let holder = lease?.holder
        let handler = holder?.onLoss { [self] reason in withdraw(ticket) { _ in .lost(reason) } }
        defer { if let handler { holder?.forgetLossHandler(handler) } }
        return await withTaskCancellationHandler {
            await turn.value()
        } onCancel: {
            withdraw(ticket) { _ in .cancelled }
        }
    }

    private func withdraw(_ ticket: Int, _ admission: (_ ahead: Int) -> Admission) {
        let (withdrawn, next) = state.withLock {
            state -> ((turn: Promise<Admission>, ahead: Int)?, [Promise<Admission>]) in
            guard let index = state.waiting.firstIndex(where: { $0.ticket == ticket }) else { return (nil, []) }
            let ahead = index + state.inside
            return ((state.waiting.remove(at: index).turn, ahead), admitNext(&state))
        }
        // A scope that was admitted before stays inside.
        if let withdrawn { withdrawn.turn.resolve(admission(withdrawn.ahead)) }
        for turn in next { turn.resolve(.admitted) }
    }

    /// Admits the first waiting scopes for which there is room.
    private func admitNext(_ state: inout State) -> [Promise<Admission>] {
        var admitted: [Promise<Admission>] = []
        while let first = state.waiting.first, state.taken + first.share <= room {
            state.admit(first.share)
            admitted.append(state.waiting.removeFirst().turn)
        }
        return admitted
    }

    /// Takes note of the end of a scope that was admitted with `claim`.
    func leave(_ claim: Claim) {
        let (next, isVacant) = state.withLock { state -> ([Promise<Admission>], Bool) in
            state.inside -= 1
            state.taken -= Self.share(of: claim)
            return (admitNext(&state), state.lease == nil && state.inside == 0)
        }
        for turn in next { turn.resolve(.admitted) }
        if isVacant { self.isVacant.resolve(()) }
    }

    /// Leaves the scope around this one, if it has joined that.
    func leaveOuter() { if hasJoined { around?.leave(asked) } }

    // MARK: The end

    /// Ends this scope: admits no more scopes, and waits for those that are inside. Cancellation does not cut this
    /// short.
    func end() async {
        let (waiting, inside) = state.withLock { state in
            state.lease = nil
            defer { state.waiting = [] }
            return (state.waiting, state.inside)
        }
        for entry in waiting { entry.turn.resolve(.ended) }
        if inside > 0 { await isVacant.value() }
    }
}
