import Locking
import Logging
public import ZooKeeper

/// Items that were claimed together, from the claim until they are released or lost.
///
/// All items depend on one session, which keeps proving that it lives while any of them is held, as for a ``Lease``. If
/// a batch is dropped before all its items are released, they are released in the background, with one warning in the
/// log unless the batch was already lost. Their next owners are told that this one did not finish.
public final class ClaimedBatch: Sendable {
    /// The items that were obtained, in the order in which they were asked for. Items that have been released or lost
    /// since are included; see ``remaining``.
    public let items: [ClaimedItem]
    /// The path of the recipe.
    public var path: NodePath { recipe.path }
    /// Whether no item was obtained.
    public var isEmpty: Bool { items.isEmpty }
    /// The number of items that were obtained.
    public var count: Int { items.count }

    struct Claimed: Sendable {
        var item: ClaimedItem
        var paths: ClaimPaths

        init(_ item: ClaimedItem, _ paths: ClaimPaths) {
            self.item = item
            self.paths = paths
        }
    }

    enum Place: Hashable, Sendable {
        case held
        case released
        case lost(LossReason)
    }

    struct Core {
        var places: [Place]
        var tenure = Tenure<ClaimEvent>()
        var provenNodes: [Int: Session.ProvenNodeID] = [:]
        var observer: Session.ObserverID?
        /// The number of releases that are under way.
        var releases = 0
        /// Whether the batch was lost, and its claims are being removed without a release.
        var isTakenAway = false
        /// The items that were held when the body ended; `nil` before that.
        var heldAtTheEnd: Set<Int>?

        var hasAny: Bool { places.contains(.held) }
        var isAllReleased: Bool { places.allSatisfy { $0 == .released } }
        /// The items whose claims still have to be removed.
        var rest: [Int] { isTakenAway ? [] : places.indices.filter { places[$0] != .released } }
    }

    let recipe: BatchClaim
    let session: Session
    let claimed: [Claimed]
    let core: Locked<Core>
    private let claimedAt = ContinuousClock.now
    private let indices: [NodePath: Int]
    private let origin: (file: String, line: Int)

    init(_ recipe: BatchClaim, _ claimed: [Claimed], _ session: Session, file: String, line: Int) {
        self.recipe = recipe
        self.session = session
        self.claimed = claimed
        origin = (file, line)
        items = claimed.map(\.item)
        // Names are compared by bytes, as the servers do it.
        indices = Dictionary(
            uniqueKeysWithValues: claimed.enumerated().map { (NodePath(unchecked: $1.item.id), $0) })
        core = Locked(Core(places: claimed.map { _ in .held }))
        // An empty batch holds nothing.
        if claimed.isEmpty { _ = endTenure() }
    }

    deinit {
        let (rest, loss) = core.withLock { ($0.rest, $0.tenure.loss) }
        if loss == nil, core.withLock(\.hasAny) {
            recipe.client.configuration.logger.report(
                .warning, "a batch was dropped without release(): its items are released now",
                metadata: [
                    "zookeeper.lock.path": "\(path)", "zookeeper.lock.items": "\(rest.count)",
                    "zookeeper.lock.claimed": "\(origin.file):\(origin.line)",
                ])
        }
        // This includes items that were lost: the session may go on, and the znodes with it.
        let observer = core.withLock { $0.observer.take() }
        ClaimRemoval.start(rest.map { removal(of: $0, cleanly: false) }) { [session] in
            if let observer { session.removeObserver(observer) }
        }
        letGo()
        _ = endTenure()
    }

    // MARK: Validity

    /// The instant until which the batch is guaranteed to be held. It is extended while there is a connection; see
    /// ``Lease/validUntil``.
    public var validUntil: ContinuousClock.Instant { session.standing.validUntil?.instant ?? claimedAt }

    /// The items that are still held, as far as the batch has been told.
    public var remaining: [ClaimedItem] {
        core.withLock { core in items.indices.filter { core.places[$0] == .held }.map { items[$0] } }
    }

    /// Whether any item of the batch is held right now.
    public var isHeld: Bool { lossByNow() == nil && core.withLock(\.hasAny) }

    /// Throws an error unless the item is held. Meant for inner loops: it does not suspend or use the network, but only
    /// looks at the clock.
    ///
    /// - Throws: ``LockError/lost(_:_:token:)`` if the item was lost, or ``validUntil`` has passed;
    ///   ``LockError/released(_:)`` if it was released; ``LockError/session(_:)`` with `invalidArgument` if it does not
    ///   belong to this batch.
    public func checkHeld(_ item: ClaimedItem.ID) throws(LockError) {
        _ = try index(ofHeld: item)
    }

    /// Returns a copy of `transaction` that commits only while this batch holds the item. Use it for data that is in
    /// ZooKeeper itself. A transaction that comes too late fails with `noNode` or `badVersion`.
    ///
    /// - Throws: What ``checkHeld(_:)`` throws.
    public func `guard`(_ transaction: Transaction, for item: ClaimedItem.ID) throws(LockError) -> Transaction {
        let index = try index(ofHeld: item)
        var guarded = transaction
        guarded.check(claimed[index].paths.mark)
        // If somebody has deleted the claim by hand, another owner may have claimed the item, and written to the
        // record.
        guarded.check(claimed[index].paths.record, version: Int32(items[index].attempt))
        return guarded
    }

    /// The events of the batch from now on. The stream ends when nothing of the batch is held. Each access returns a
    /// stream of its own.
    public var events: AsyncStream<ClaimEvent> { events() }

    func index(of item: String) throws(LockError) -> Int {
        guard let index = indices[NodePath(unchecked: item)] else {
            throw .session(
                ZooKeeperError(
                    .invalidArgument, operation: "batch claim", path: path,
                    detail: "'\(item)' is not an item of this batch"))
        }
        return index
    }

    private func index(ofHeld item: String) throws(LockError) -> Int {
        let index = try index(of: item)
        let loss = lossByNow()
        switch core.withLock({ $0.places[index] }) {
        case .held:
            guard let loss else { return index }
            throw .lost(claimed[index].paths.claim, loss, token: items[index].fencingToken)
        case .lost(let reason):
            throw .lost(claimed[index].paths.claim, reason, token: items[index].fencingToken)
        case .released: throw .released(claimed[index].paths.claim)
        }
    }

    // MARK: Release

    /// Releases the item, so that others can claim it.
    ///
    /// Never fails: if the removal cannot be confirmed within a second, it goes on in the background until the znodes
    /// or the session are gone. May be called any number of times. Cancellation does not interrupt the release.
    ///
    /// - Parameters:
    ///   - item: The name of the item. One that is not in the batch is ignored.
    ///   - cleanly: Whether the work on the item is finished. If not, the next owner is told so, and its claim counts
    ///     as another attempt. An item that was lost before it was released counts as not finished in any case.
    public func release(_ item: ClaimedItem.ID, cleanly: Bool = true) async {
        guard let index = indices[NodePath(unchecked: item)] else { return }
        await release([index]) { _, isLost in cleanly && !isLost }
    }

    /// Releases all items that were not released yet; see ``release(_:cleanly:)``.
    public func release(cleanly: Bool = true) async {
        await release(Array(items.indices)) { _, isLost in cleanly && !isLost }
    }

    /// Releases a batch whose body never began, whatever has become of the lease. The records of earlier owners stay.
    func giveBack() async {
        await release(Array(items.indices)) { [items] index, _ in items[index].attempt == 1 }
    }

    /// Releases all items. `isClean` tells which of them are released cleanly, whatever has become of the lease since.
    func release(isClean: @escaping @Sendable (_ index: Int) -> Bool) async {
        await release(Array(items.indices)) { index, _ in isClean(index) }
    }

    private typealias Cleanness = @Sendable (_ index: Int, _ isLost: Bool) -> Bool

    private func release(_ indices: [Int], isClean: Cleanness) async {
        let removals = startRelease(indices, isClean)
        guard !removals.isEmpty else { return }
        let done = Promise<Void>()
        session.cleanUpBegins()
        ClaimRemoval.start(removals) { [self] in
            session.cleanUpEnds()
            let holdsNothing = core.withLock { core in
                core.releases -= 1
                return !core.hasAny
            }
            if holdsNothing { letGo() }
            done.resolve(())
        }
        let timer = TimerThread.shared.schedule(at: .now + ClaimRemoval.patience) { done.resolve(()) }
        await done.value()
        TimerThread.shared.cancel(timer)
    }

    /// Marks the items as released, once, and returns the removals to start.
    private func startRelease(_ indices: [Int], _ isClean: Cleanness) -> [ClaimRemoval] {
        let loss = lossByNow()
        let (removals, provenNodes, holdsNothing, isOver) = core.withLock { core in
            var removals: [ClaimRemoval] = []
            var provenNodes: [Session.ProvenNodeID] = []
            for index in indices where core.places[index] != .released {
                let isLost = core.places[index] != .held || loss != nil
                core.places[index] = .released
                if let provenNode = core.provenNodes.removeValue(forKey: index) { provenNodes.append(provenNode) }
                if core.isTakenAway { continue }
                removals.append(removal(of: index, cleanly: isClean(index, isLost)))
            }
            if !removals.isEmpty { core.releases += 1 }
            // Items that were lost with the whole batch, and not released, may still have to be taken away from an
            // owner that is stuck.
            let isOver = core.tenure.loss == nil ? !core.hasAny : core.isAllReleased
            return (removals, provenNodes, !core.hasAny, isOver)
        }
        for provenNode in provenNodes { session.stopProving(provenNode) }
        if holdsNothing { letGo() }
        if isOver { _ = endTenure() }
        return removals
    }

    func removal(of index: Int, cleanly: Bool) -> ClaimRemoval {
        ClaimRemoval(
            client: recipe.client, session: session, paths: claimed[index].paths,
            version: Int32(items[index].attempt), cleanly: cleanly, token: items[index].fencingToken)
    }
}
