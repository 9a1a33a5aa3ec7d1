import ZooKeeper
import _ZooKeeperMutex

/// The running `withLock` body of a reentrant lock. A nested `withLock` call on the same lock can join it. Read-write
/// locks and semaphores also use scopes.
///
/// Scopes form a tree whose root acquired the lease. Every other scope either joined its enclosing scope or, if it
/// needed more permits than that scope holds, acquired its own lease.
///
/// A scope admits nested scopes in FIFO order, under the same rules as the lock itself: one at a time, several readers
/// together, or as many as its permits allow. The tasks that a body starts (with `async let`, a task group or
/// `Task { }`) all inherit its scope, so they exclude each other where necessary, while a chain of nested calls never
/// waits for itself. The body is the holder, so it keeps running while a task that it started is inside the scope.
///
/// When a scope ends, it stops admitting nested scopes and waits for those that are inside. Any that were still waiting
/// for admission then try the next enclosing scope, or enter the queue. They do the same if the lease is released.
final class ReentrantScope: Sendable {
    /// Identifies a lock by its path and client. A call joins only leases of the same client, and so of the same
    /// session.
    struct Key: Hashable, Sendable {
        private let client: ObjectIdentifier
        private let path: NodePath

        init(_ lockQueue: LockQueue) {
            client = ObjectIdentifier(lockQueue.client)
            path = lockQueue.path
        }
    }

    enum Admission: Sendable {
        case admitted
        /// The scope has ended, or its lease has been released.
        case ended
        case timedOut(ahead: Int)
        case cancelled
        case lost(LossReason)
    }

    private struct State {
        /// `nil` if the scope has ended.
        var lease: Lease?
        /// The lease that this scope has joined, whose release it defers until it leaves the enclosing scope.
        var joinedLease: Lease?
        /// The number of nested scopes that are inside, and the total capacity that they use.
        var inside = 0
        var taken = 0
        var waiting: [(share: Int, wait: PlainWait<Admission>)] = []

        mutating func admit(_ share: Int) {
            inside += 1
            taken += share
        }
    }

    /// The capacity of a scope that does not count permits.
    private static let fullCapacity = 1 << 30

    /// Returns the capacity that a claim uses. Nested scopes can run concurrently if their total fits the capacity.
    private static func share(of claim: Claim) -> Int {
        switch claim {
        case .exclusive, .write: fullCapacity
        case .read: 1
        case .permits(let count): count
        }
    }

    /// The innermost scope that encloses the running code, for each lock.
    @TaskLocal static var innermost: [Key: ReentrantScope] = [:]

    private let key: Key
    /// The enclosing scope of the same lock.
    private let enclosing: ReentrantScope?
    /// The claim that the body requested.
    private let requestedClaim: Claim
    private let capacity: Int
    private let state: Locked<State>
    /// Resolved when this scope has ended and all nested scopes have left.
    private let isDrained = Promise<Void>()

    /// Creates the scope of a body that acquired its own lease.
    convenience init(_ lease: Lease, of lockQueue: LockQueue, within enclosing: ReentrantScope?) {
        self.init(lease, lockQueue, enclosing, joinedLease: nil)
        if requestedClaim == .write { lease.contender.state.withLock { $0.writerScope = self } }
    }

    /// Creates the scope of a body that joined an enclosing scope, and has deferred the release of `joinedLease`.
    convenience init(
        _ lease: Lease, of lockQueue: LockQueue, joining enclosing: ReentrantScope, keeping joinedLease: Lease
    ) {
        self.init(lease, lockQueue, enclosing, joinedLease: joinedLease)
    }

    private init(_ lease: Lease, _ lockQueue: LockQueue, _ enclosing: ReentrantScope?, joinedLease: Lease?) {
        key = Key(lockQueue)
        self.enclosing = enclosing
        requestedClaim = lockQueue.policy.claim
        capacity = if case .permits(let count) = requestedClaim { count } else { Self.fullCapacity }
        state = Locked(State(lease: lease, joinedLease: joinedLease))
    }

    /// The lease that nested scopes can join; `nil` if this scope has ended or the lease was released explicitly.
    var lease: Lease? {
        let lease = state.withLock { $0.lease }
        return lease?.isLockReleased == false ? lease : nil
    }

    /// The claim that nested scopes can share. After a downgrade, the writer and all scopes that joined it can only
    /// read.
    var claim: Claim { lease?.claim == .read ? .read : requestedClaim }

    /// Starts a body inside `scope`, as well as inside the scopes that already enclose the running code.
    static func start(
        in scope: ReentrantScope?, _ start: () -> Task<Void, any Error>
    ) -> Task<Void, any Error> {
        guard let scope else { return start() }
        // Drop the scopes that have ended, because a task that was started in one can run for a long time.
        var scopes = innermost.filter { $0.value.nearestOpen != nil }
        scopes[scope.key] = scope
        return $innermost.withValue(scopes, operation: start)
    }

    /// The innermost scope that has not ended, searching outwards from this one.
    var nearestOpen: ReentrantScope? {
        var scope: ReentrantScope? = self
        while let current = scope, current.lease == nil { scope = current.enclosing }
        return scope
    }

    /// The permits that the running task holds through this scope and its enclosing scopes, or `nil` if it holds none.
    /// A lease that several scopes share is counted once.
    var heldPermits: HeldPermits? {
        HeldPermits(of: sequence(first: self, next: \.enclosing).compactMap(\.lease))
    }

    // MARK: Admission

    /// Waits until this scope admits a nested scope with `claim`.
    ///
    /// Nested calls that share a lease follow the lock's rules among themselves. They enter in FIFO order, and each
    /// takes a share of the scope's capacity: all of it if it is exclusive, 1 as a reader, or its number of permits.
    ///
    /// - Parameters:
    ///   - deadline: When to stop waiting, or `nil` for no limit. If it has already passed, the nested scope is admitted
    ///     immediately or not at all.
    ///   - goesFirst: Whether to pass the scopes that are waiting.
    func admit(as claim: Claim, until deadline: Uptime?, goesFirst: Bool = false) async -> Admission {
        let share = Self.share(of: claim)
        let mayWait = deadline.map { $0 > .now } ?? true
        let wait = PlainWait<Admission>()
        let immediate = state.withLock { state -> Admission? in
            if state.lease == nil { return .ended }
            let fits = state.taken + share <= capacity
            if fits, goesFirst || state.waiting.isEmpty {
                state.admit(share)
                return .admitted
            }
            guard mayWait else { return .timedOut(ahead: state.waiting.count + state.inside) }
            state.waiting.insert((share, wait), at: goesFirst ? 0 : state.waiting.count)
            return nil
        }
        if let immediate { return immediate }
        wait.start(until: deadline) { [self] reason in
            withdraw(wait) { reason == .timedOut ? .timedOut(ahead: $0) : .cancelled }
        }
        // Observe the loss directly, because it cancels the body but not the unstructured tasks that the body started.
        let holder = state.withLock { $0.lease }?.holder
        let handler = holder?.onLoss { [self] reason in withdraw(wait) { _ in .lost(reason) } }
        defer { if let handler { holder?.removeLossHandler(handler) } }
        // A released lease is never lost, so nothing else would end the wait if the client closed.
        let releaseHandler = holder?.onRelease { [self] in
            let ending = ending
            withdraw(wait) { _ in ending }
        }
        defer { if let releaseHandler { holder?.removeReleaseHandler(releaseHandler) } }
        return await wait.outcome()
    }

    /// The result for a waiting scope if this scope or its lease ends now. A loss cancels the body before it notifies the
    /// waiting scopes, so the body can end first.
    private var ending: Admission {
        state.withLock { $0.lease }?.holder.withHoldState { $0.loss }.map(Admission.lost) ?? .ended
    }

    /// Ends a nested scope's `wait` with the result of `admission`, and admits the scopes behind it that now fit.
    private func withdraw(_ wait: PlainWait<Admission>, _ admission: (_ ahead: Int) -> Admission) {
        let (ahead, next) = state.withLock { state -> (Int?, [PlainWait<Admission>]) in
            guard let index = state.waiting.firstIndex(where: { $0.wait === wait }) else { return (nil, []) }
            state.waiting.remove(at: index)
            return (index + state.inside, admitNext(&state))
        }
        // `ahead` is `nil` if the wait has already ended. A scope that was admitted then stays inside.
        if let ahead { wait.finish(admission(ahead)) }
        for successor in next { successor.finish(.admitted) }
    }

    /// Admits waiting scopes in order for as long as they fit the remaining capacity.
    private func admitNext(_ state: inout State) -> [PlainWait<Admission>] {
        var admitted: [PlainWait<Admission>] = []
        while let first = state.waiting.first, state.taken + first.share <= capacity {
            state.admit(first.share)
            admitted.append(state.waiting.removeFirst().wait)
        }
        return admitted
    }

    /// Records that a nested scope that was admitted with `claim` has ended.
    func leave(_ claim: Claim) {
        let (next, isDrained) = state.withLock { state -> ([PlainWait<Admission>], Bool) in
            state.inside -= 1
            state.taken -= Self.share(of: claim)
            return (admitNext(&state), state.lease == nil && state.inside == 0)
        }
        for wait in next { wait.finish(.admitted) }
        if isDrained { self.isDrained.resolve(()) }
    }

    /// Leaves the enclosing scope, if this scope joined it.
    func leaveEnclosingScope() {
        guard let joinedLease = state.withLock({ $0.joinedLease.take() }) else { return }
        joinedLease.allowRelease()
        enclosing?.leave(requestedClaim)
    }

    // MARK: Ending

    /// Stops admitting nested scopes, and waits for those that are inside, even if the task is cancelled.
    func end() async {
        let ending = ending
        let (waiting, inside) = state.withLock { state in
            state.lease = nil
            defer { state.waiting = [] }
            return (state.waiting, state.inside)
        }
        for entry in waiting { entry.wait.finish(ending) }
        if inside > 0 { await isDrained.value() }
    }
}
