import ZooKeeper

/// Decides which writes of one session share a transaction. It is a pure value, with no clock or I/O.
///
/// A server spends most of its time per request, not per operation, so one transaction with many writes is several
/// times cheaper than separate requests. There is no timer. A write is sent immediately unless several requests are
/// already in flight. Otherwise it joins the open group, which is sent when the next response arrives.
///
/// A grouped write can reach the server after a request that was submitted later. Submit a write here only if nothing
/// depends on it until its response arrives.
struct GroupCommit<Context: Sendable>: Sendable {
    struct Member: Sendable {
        var write: QueueWrite
        /// Identifies the caller to the driver.
        var context: Context
    }

    /// What to do after ``add(_:)``.
    enum Admission {
        /// Send the write now as a request of its own.
        case sendAlone
        /// The write has joined the open group.
        case wait
        /// The write has started a new open group. Send the previous one now.
        case send([Member])
    }

    /// What to do with the members of a transaction whose response has arrived.
    enum Resolution {
        /// Report one outcome to each member.
        case succeeded([QueueWrite.Outcome])
        /// Report this failure to every member.
        case failed(RequestFailure)
        /// Send each member again as a request of its own, so that it receives its own result.
        case resendSeparately
    }

    static var maximumMembers: Int { 128 }
    /// Far below the server's default request limit of 1 MB, which leaves room for a chroot and the temporary znode.
    static var maximumSize: Int { 64 * 1024 }
    private static var maximumPenalty: Int { 1024 }

    /// The number of requests in flight at which further writes start to wait.
    private let window: Int
    private let injectedBugs: InjectedGroupBugs
    private var inFlight = 0
    private var open: [Member] = []
    private var openPaths: Set<NodePath> = []
    private var openSize = 0
    /// The number of writes to send separately after the next failed transaction. It doubles with each failure and is
    /// halved by each success, so a workload in which most transactions fail costs about as much as separate requests.
    private var penalty = 0
    private var writesToSendAlone = 0

    init(window: Int, injectedBugs: InjectedGroupBugs = .none) {
        self.window = window
        self.injectedBugs = injectedBugs
    }

    mutating func add(_ member: Member) -> Admission {
        if open.isEmpty, inFlight < window || writesToSendAlone > 0 {
            writesToSendAlone = max(0, writesToSendAlone - 1)
            inFlight += 1
            return .sendAlone
        }
        let size = member.write.size
        // All znodes that one transaction creates have the same fencing token, so they must belong to different locks.
        let repeatsPath = !openPaths.insert(member.write.path).inserted && !injectedBugs.groupsWritesToOneQueue
        var full: [Member]?
        if repeatsPath || open.count == Self.maximumMembers || openSize + size > Self.maximumSize {
            full = closeGroup()
            openPaths.insert(member.write.path)
        }
        open.append(member)
        openSize += size
        return full.map { .send($0) } ?? .wait
    }

    /// Returns the open group if it writes to this queue. Send it before a write to the same queue that bypasses the
    /// groups, so that a later contender does not overtake an earlier one.
    mutating func flush(_ path: NodePath) -> [Member]? {
        !open.isEmpty && openPaths.contains(path) ? closeGroup() : nil
    }

    /// Records a response to a request with a single write, and returns the group to send next, if any.
    mutating func completeRequest() -> [Member]? {
        inFlight -= 1
        return closeGroup()
    }

    /// Records the response to a transaction with several writes.
    ///
    /// - Returns: What to do with those writes, and the group to send next, if any.
    mutating func completeTransaction(
        _ writes: [QueueWrite], _ result: RequestResult
    ) -> (resolution: Resolution, next: [Member]?) {
        let resolution: Resolution
        switch result {
        case .success(let reply):
            penalty /= 2
            var outcomes = QueueWrite.outcomes(of: writes, reply)
            if injectedBugs.skipsSequenceNumberInEveryQueue {
                outcomes = outcomes?.map { .init(response: $0.response, skipsSequenceNumber: true) }
            }
            resolution = outcomes.map { .succeeded($0) } ?? .failed(.unexpectedReply)
        case .failure(let failure) where failure.outcomeIsUnknown && !injectedBugs.resendsAfterLostResponse:
            // The transaction may have been executed. Each contender recovers as it would from its own lost response.
            resolution = .failed(failure)
        case .failure(let failure) where injectedBugs.reportsFailureToAllMembers:
            resolution = .failed(failure)
        case .failure:
            // Nothing was executed, and the error concerns at most one member.
            penalty = min(max(2 * penalty, writes.count), Self.maximumPenalty)
            writesToSendAlone = penalty
            inFlight += writes.count
            resolution = .resendSeparately
        }
        return (resolution, completeRequest())
    }

    private mutating func closeGroup() -> [Member]? {
        guard !open.isEmpty else { return nil }
        defer {
            open = []
            openPaths.removeAll(keepingCapacity: true)
            openSize = 0
        }
        inFlight += 1
        return open
    }
}

/// Bugs that the simulation deliberately injects into ``GroupCommit``. Production code always uses ``none``.
struct InjectedGroupBugs: Hashable, Sendable {
    /// Bug: lets two contenders for one lock share a transaction, and therefore a fencing token.
    var groupsWritesToOneQueue = false
    /// Bug: sends the writes again after a lost response, although they may have been executed.
    var resendsAfterLostResponse = false
    /// Bug: reports the failure of one write to all members of its transaction.
    var reportsFailureToAllMembers = false
    /// Bug: attributes the next sequence number of every queue to the temporary znode, although another contender may
    /// have received it.
    var skipsSequenceNumberInEveryQueue = false

    static let none = InjectedGroupBugs()
}
