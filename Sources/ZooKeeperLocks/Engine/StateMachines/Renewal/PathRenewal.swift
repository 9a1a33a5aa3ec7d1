import ZooKeeper

/// One attempt to give a lock's path new sequence numbers, by deleting and creating it in one transaction. It is a pure
/// value, with no clock or I/O.
///
/// 1. It waits until the current contenders have left. A holder that stays for long therefore delays no other client.
/// 2. It joins the queue with an exclusive contender, the *renewer*, which clients of every version wait for.
/// 3. When the renewer is first, it replaces the path, together with the waiters behind the renewer, which then join again.
///
/// The transaction fails if any contender has joined or left, including the renewer. It can therefore never remove a
/// holder, however late it is executed, and needs no lease. On an exhausted path, the numbers do not show who is behind the
/// renewer, so the queue must empty first.
///
/// A renewal is so rare that it polls the queue, which works with every ACL and needs no watch.
///
/// It costs one contender with the label `renewing the path`, one transaction, and a listing every 2 to 250 ms. It
/// blocks the queue for at most one second plus twice the time in which the previous contenders left, and for another
/// second if its transaction keeps failing. Readers and requests for permits wait once, and a try fails during that
/// time. With long holds, clients therefore postpone it until the queue is empty or most of the numbers are used. After
/// a failure, they try again at least once an hour.
///
/// If a path runs out nevertheless, calls wait outside its queue until that is empty. Readers and requests for permits
/// fail if other such holders stay for three session timeouts.
struct PathRenewal: Sendable {
    enum Action: Sendable {
        /// Send the requests in order after the pause, and pass their results to ``PathRenewal/handle(_:elapsed:)``.
        case send([Request], after: Duration = .zero)
        /// The attempt has ended. Remove its ``PathRenewal/renewer``.
        case finish(Outcome)
    }

    enum Outcome: Hashable, Sendable {
        case renewed
        /// Another client has renewed or deleted the path.
        case unnecessary
        /// A request has failed temporarily.
        case interrupted
        /// Another client is making an attempt, or a later one may delay fewer calls.
        case postponed
        /// Other contenders have stayed for too long.
        case busy
        /// The text says what an operator must change.
        case impossible(String)
    }

    enum Renewer: Hashable, Sendable {
        case created(NodePath)
        /// The create request with this path has an unknown outcome.
        case unknown(NodePath)
    }

    private enum Phase: Sendable {
        case listing
        case entering
        /// The ACL and data of these znodes are being read, followed by a listing.
        case reading([NodePath])
        case replacing([Transaction.Operation])
    }

    let path: NodePath
    /// Whether calls are waiting for the renewal, because the path has no numbers left.
    var isExhausted = false
    private(set) var renewer: Renewer?
    /// The contenders that delay the attempt, according to the latest listing.
    private(set) var position: QueueView.Ahead?

    private let czxid: Int64?
    private let entry: Request
    private var phase = Phase.listing
    /// The contenders of the first listing that are still in the queue.
    private var observed: Set<String>?
    /// The elapsed time at which the attempt stops waiting.
    private var limit: Duration
    private var raisesVersions = true
    private var hasBeenFirst = false

    /// Prepares an attempt, and the request that creates its renewer.
    ///
    /// - Parameters:
    ///   - czxid: The transaction that created a contender with a high number. A path that is newer needs no renewal.
    ///     It is `nil` if the caller only wanted to await another attempt, which has ended in the meantime.
    ///   - policy: The policy of that contender.
    ///   - contents: The record and the ACL of the renewer.
    ///   - limit: How long to wait for the current contenders to leave.
    init(
        _ path: NodePath, czxid: Int64?, policy: QueuePolicy, contents: QueueMachine.NodeContents, uuid: String,
        limit: Duration
    ) {
        self.path = path
        self.czxid = czxid
        self.limit = limit
        // Other clients recognize a renewer by the start of its UUID.
        let renewerUUID = ContenderName.renewalPrefix + uuid.dropFirst(ContenderName.renewalPrefix.count)
        // Curator's readers wait only for a writer's name.
        let claim: Claim = policy.claim == .read || policy.claim == .write ? .write : .exclusive
        let prefix = ContenderName.prefix(
            uuid: policy.naming.identifier(renewerUUID), claim: claim, naming: policy.naming)
        // The renewer never holds the lock, so it needs no witness.
        entry = .create(
            path.appending(unchecked: prefix), data: contents.record, mode: .ephemeralSequential, acl: contents.acl)
    }

    var firstAction: Action { .send([listing]) }

    private var listing: Request { .children(path, watch: nil) }

    /// Returns the next action, given the results of the previous one. The last reply shows which step has ended.
    ///
    /// - Parameter elapsed: The time since the first action.
    mutating func handle(_ results: [RequestResult], elapsed: Duration) -> Action {
        let replies: [Reply]
        do throws(RequestFailure) {
            replies = try results.map { result throws(RequestFailure) in try result.get() }
        } catch {
            return failed(error, elapsed)
        }
        switch replies.last {
        case .children(let names, let stat):
            // Without a `czxid`, the caller only awaited another attempt. A newer path has been renewed already.
            guard let czxid, stat.czxid <= czxid else { return .finish(.unnecessary) }
            return listed(RenewalListing(names, at: path), replies, elapsed)
        case .created(let node, _):
            renewer = .created(node)
            // The renewer blocks the queue from now on. It may wait for a second, plus twice the time in which the
            // previous contenders left. If the path has no numbers left, it gets only that second.
            limit = elapsed + (isExhausted ? .zero : elapsed * 2) + .seconds(1)
            return listAgain(elapsed, after: .zero)
        case .committed:
            renewer = nil
            return .finish(.renewed)
        default: return .finish(.interrupted)
        }
    }

    /// Takes the next step that a listing allows: joining the queue with the renewer,
    /// waiting until that is first, or replacing the path.
    private mutating func listed(_ queue: RenewalListing, _ replies: [Reply], _ elapsed: Duration) -> Action {
        if let child = queue.foreignChild { return .finish(.foreignChild(child)) }
        position = queue.contenders.first.map { .init(count: queue.contenders.count, head: $0.string) }
        let pause = Self.pollingPause(queueLength: queue.contenders.count, elapsed: elapsed)
        guard case .created(let node) = renewer else { return enterOrWait(queue, elapsed, pause: pause) }

        // Another client may have deleted the renewer.
        guard let own = queue.renewers.first(where: { $0.string == node.name }) else { return .finish(.interrupted) }
        // The replacement deletes the waiters. If one has joined for which that is unsafe, the renewer would only delay
        // it. The attempt still continues if the path has no numbers left, because calls are waiting for it.
        if !isExhausted, !queue.contenders.allSatisfy(\.isRemovable) { return .finish(.busy) }
        let hasContenderAhead = queue.contenders.first?.precedes(own) == true
        if !hasContenderAhead, !hasBeenFirst {
            hasBeenFirst = true
            // The lock is unused from now on, so the replacement gets only one more second.
            limit = elapsed + .seconds(1)
        }
        guard queue.mayBeReplaced(by: own) else { return listAgain(elapsed, after: pause) }
        return readOrReplace(queue, replies)
    }

    /// Returns the pause between two listings, which is 2 to 250 ms. Long queues and long waits are polled less often.
    private static func pollingPause(queueLength: Int, elapsed: Duration) -> Duration {
        min(.milliseconds(250), .milliseconds(2 + queueLength / 20) + elapsed / 8)
    }

    /// Creates the renewer, lists the queue again or postpones the attempt. Unless the path is exhausted, the renewer is
    /// created only after the contenders of the first listing have left.
    private mutating func enterOrWait(_ queue: RenewalListing, _ elapsed: Duration, pause: Duration) -> Action {
        let names = queue.contenders.map(\.string)
        observed = observed?.intersection(names) ?? Set(names)
        // Calls are waiting for the renewal of an exhausted path, so that is never postponed.
        if !isExhausted, shouldPostpone(queue, elapsed) { return .finish(.postponed) }
        guard mayEnter(queue) else { return listAgain(elapsed, after: pause) }
        phase = .entering
        return .send([entry])
    }

    /// Reads the znodes that must be copied, or replaces the path if `replies` are from reading exactly those znodes.
    private mutating func readOrReplace(_ queue: RenewalListing, _ replies: [Reply]) -> Action {
        guard case .reading(queue.copiedNodes) = phase else {
            phase = .reading(queue.copiedNodes)
            return .send(queue.copiedNodes.flatMap { [.getACL($0), .get($0, watch: nil)] } + [listing])
        }
        do throws(Outcome) {
            let operations = try queue.replacement(with: replies, raisesVersions: raisesVersions).operations
            phase = .replacing(operations)
            return .send([.commit(operations)])
        } catch {
            return .finish(error)
        }
    }

    private func mayEnter(_ queue: RenewalListing) -> Bool {
        // An older client stays in the queue with such a number, and would wait for the renewer that waits for it.
        if queue.contenders.contains(where: \.sequence.mayRepeat) { return false }

        if isExhausted { return true }
        return observed == [] && !queue.isPinned && queue.contenders.allSatisfy(\.isRemovable)
    }

    /// The renewer delays calls that could share the lock. With long holds, the client postpones the renewal until the
    /// queue is empty or 3/4 of the numbers are used.
    private func shouldPostpone(_ queue: RenewalListing, _ elapsed: Duration) -> Bool {
        guard queue.renewers.isEmpty else { return true }
        guard elapsed > .seconds(1), observed == [], let last = queue.contenders.last else { return false }
        return last.claim != .exclusive && last.sequence.precedes(SequenceNumber(rawValue: 3 << 29))
    }

    private mutating func listAgain(_ elapsed: Duration, after pause: Duration) -> Action {
        phase = .listing
        return elapsed < limit ? .send([listing], after: pause) : .finish(.busy)
    }

    private mutating func failed(_ failure: RequestFailure, _ elapsed: Duration) -> Action {
        // The renewer may exist, and must then be removed when the attempt ends.
        if case .entering = phase, failure.outcomeIsUnknown { renewer = entry.path.map(Renewer.unknown) }
        if failure.mayBeRetried || failure.code == .tooManyEphemeralNodes { return .finish(.interrupted) }
        switch (phase, failure.code) {
        // The path has been deleted, so it starts with new numbers anyway.
        case (.listing, .noNode), (.entering, .noNode): return .finish(.unnecessary)
        // The queue or a copied znode has changed since it was read.
        case (_, .noNode), (_, .notEmpty), (_, .badVersion): return listAgain(elapsed, after: .zero)
        case (.replacing(let operations), .notAuthorized):
            let denied = operations.dropFirst(failure.failedOperation ?? 0).first
            if case .set = denied {
                // The `set` operations are needed only to raise the versions of the new znodes, so try again without
                // them.
                raisesVersions = false
                return listAgain(elapsed, after: .zero)
            }
            let parent = denied?.path.parent ?? .root
            return .finish(.impossible("give a client of this lock the permissions 'create' and 'delete' on \(parent)"))
        case (.replacing, .dataTooLarge):
            return .finish(.impossible("shorten its queue or its data, which do not fit into one transaction"))
        default: return .finish(.impossible("remove the cause of the error '\(failure.code)'"))
        }
    }
}

extension PathRenewal.Outcome: Error {
    /// Whether another attempt can succeed without an operator.
    var isTemporary: Bool { [.interrupted, .postponed, .busy].contains(self) }

    static func foreignChild(_ child: NodePath) -> Self {
        .impossible("delete or move \(child.string.sanitized), which does not belong to the lock")
    }
}
