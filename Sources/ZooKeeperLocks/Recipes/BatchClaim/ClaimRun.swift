import ZooKeeper
import _ZooKeeperMutex

/// Claims items in one session by sending the requests that ``ClaimRound`` and each ``ItemClaim`` choose. Only an item's
/// first request can share a transaction. Requests that are ready at the same time are pipelined.
final class ClaimRun: RequestOwner {
    struct Obtained: Sendable {
        var index: Int
        var paths: ClaimPaths
        var zxid: Int64
        var attempt: Int
        var previous: Owner?
    }

    typealias Outcome = Result<ClaimedBatch, RequestFailure>

    private struct Core {
        var round: ClaimRound
        var claims: [Int: ItemClaim] = [:]
        var obtained: [Obtained] = []
        var isFinished = false
        /// Set once the run has failed and only waits for its cleanup.
        var failure: RequestFailure?
        /// Why the session had no room for an item.
        var shortage: RequestFailure?
        /// The batch, until the calling task takes it.
        var batch: ClaimedBatch?
        /// The containers that the run has created, until it ends.
        var containers: [CreatedContainer]? = []
        /// Whether the run cannot finish until a ``PrivacyCheck`` has passed.
        var awaitsPrivacy: Bool
    }

    /// The pause before a request is sent again to a server that was too busy for it.
    private static let busyPause = Duration.milliseconds(50)
    private static let contentionMemory: Duration = .seconds(600)

    private let recipe: BatchClaim
    private let session: Session
    private let items: [ItemName]
    private let deadline: ContinuousClock.Instant
    /// The room that the caller has reserved for the items' znodes.
    private let ticket: AdmissionDriver.Queue.Ticket?
    private let record: [UInt8]
    /// The name of every receipt in this run. One name is enough because each item's receipt has a different parent.
    private let receipt = RandomUUID.next()
    /// The names that replace `receipt` for the items whose earlier claim was abandoned.
    private let newReceipts = Locked<[Int: String]>([:])
    private let core: Locked<Core>
    private let ending = Promise<Void>()
    private let label: String?
    private let origin: (file: String, line: Int)

    init(
        _ recipe: BatchClaim, _ items: [ItemName], wanted: Int, in session: Session,
        by deadline: ContinuousClock.Instant,
        ticket: AdmissionDriver.Queue.Ticket?, origin: (file: String, line: Int)
    ) {
        label = recipe.currentLabel
        self.origin = origin
        self.recipe = recipe
        self.session = session
        self.items = items
        self.deadline = deadline
        self.ticket = ticket
        record = Owner.current(label: label, payload: recipe.options.payload).data
        let awaitsPrivacy = PrivacyCheck.isNeeded(for: recipe.options.acl)
        let longestName = items.lazy.map(\.node.utf8.count).max() ?? 0
        let groupSize = ClaimTransaction.capacity(
            pathLength: session.ephemeralSize(of: recipe.path) + longestName + ClaimPaths.reservedLength,
            ownerData: record, acl: recipe.options.acl)
        let wasContended = session.services.contendedClaims.withLock { $0.contains(recipe.path.hashValue, at: .now) }
        let round = ClaimRound(items.map(\.id), wanted: wanted, maximumGroupSize: groupSize, wasContended: wasContended)
        core = Locked(Core(round: round, awaitsPrivacy: awaitsPrivacy))
    }

    var hasEnded: Bool { core.withLock { $0.isFinished } }

    /// Claims the items and returns their batch. After a failure, it waits briefly for its claims to be released.
    func run() async -> Outcome {
        // An enclosing body that has lost its lease must end quickly, so a failed run then does not await its cleanup.
        let enclosingLoss = EnclosingLoss.ofCurrentTask()?.observe { [self] in
            if core.withLock(\.failure) != nil { ending.resolve(()) }
        }
        defer { enclosingLoss?.end() }
        return await withTaskCancellationHandler {
            checkPrivacy(isLast: false)
            // This does nothing if the task has already been cancelled.
            advance()
            await ending.value()
            return core.withLock { core in
                core.batch.take().map(Outcome.success)
                    ?? .failure(core.failure ?? RequestFailure(.internalInconsistency))
            }
        } onCancel: {
            end(RequestFailure(.cancelled))
            // If the enclosing lease was lost before this cancellation failed the run, the closure above has ignored
            // that loss, so call it again.
            enclosingLoss?.notifyAgain()
        }
    }

    // MARK: Requests

    /// Sends every request that the round allows now, and ends the run once the round has finished.
    private func advance() {
        enum Next {
            case step(ClaimRound.Step)
            case checkPrivacy
            case finish([Obtained])
            case fail(RequestFailure)
            case nothing
        }
        while true {
            let next = core.withLock { core -> Next in
                guard !core.isFinished else { return .nothing }
                if let step = core.round.next() {
                    if case .claim(let group) = step {
                        for index in group.indices { core.claims[index] = ItemClaim() }
                    }
                    return .step(step)
                }
                guard core.round.isFinished else { return .nothing }
                if let shortage = core.shortage, core.obtained.isEmpty { return .fail(shortage) }
                guard !core.awaitsPrivacy else { return .checkPrivacy }
                core.isFinished = true
                return .finish(core.obtained)
            }
            switch next {
            case .step(.claim(let group)): send(group)
            case .fail(let failure): return end(failure)
            case .step(.list): list(forms)
            case .checkPrivacy: return checkPrivacy(isLast: true)
            case .finish(let obtained):
                recordContention()
                storeBatch(of: obtained)
                ending.resolve(())
                return
            case .nothing: return
            }
        }
    }

    private func recordContention() {
        let isContended = core.withLock(\.round.isContended)
        let path = recipe.path.hashValue
        session.services.contendedClaims.withLock { paths in
            if isContended { paths.insert(path, until: .now + Self.contentionMemory) } else { paths.remove(path) }
        }
    }

    private var forms: [ItemName.Form] { ItemName.Form.allCases.filter { form in items.contains { $0.form == form } } }

    /// If the recipe's ACL is private, checks that not every client can change its paths, and fails the run otherwise.
    /// `isLast` means that all claims have their responses. A path that is still missing then holds none, so it passes.
    private func checkPrivacy(isLast: Bool) {
        guard core.withLock({ $0.awaitsPrivacy && !$0.isFinished }) else { return }
        let folders = forms.flatMap { [$0.claims(recipe.path), $0.records(recipe.path)] }
        let check = PrivacyCheck.start(
            of: .init(given: [recipe.path], inner: folders), acl: recipe.options.acl, in: session, of: recipe.client,
            deadline: .firm(at: deadline))
        check?.whenDone { [self] verdict in
            switch verdict {
            case .missing where !isLast: break
            case .closed, .missing:
                core.withLock { $0.awaitsPrivacy = false }
                if isLast { advance() }
            case .failed(let failure) where failure.code.isTransient && ContinuousClock.now < deadline:
                if isLast { TimerThread.shared.schedule(at: .now + Self.busyPause) { self.advance() } }
            case .failed(let failure): end(failure)
            }
        }
    }

    /// Builds the batch here instead of in the calling task, which may hang. This thread must drop its reference before
    /// that task resumes, so that a batch which the task drops is released before the task's next request.
    @inline(never) private func storeBatch(of obtained: [Obtained]) {
        let claimed = obtained.sorted { $0.index < $1.index }.map {
            ClaimedBatch.Claimed(
                ClaimedItem(
                    id: items[$0.index].id, fencingToken: FencingToken(rawValue: $0.zxid), attempt: $0.attempt,
                    previousOwner: $0.previous), $0.paths)
        }
        let batch = ClaimedBatch(recipe, claimed, session, label: label, file: origin.file, line: origin.line)
        // The client releases a batch that its task does not collect in time, so that a hung task cannot block the
        // items. It does so only once for each call, whose second attempt has no `collector`.
        let isFirstAttempt = recipe.collector != nil
        if isFirstAttempt, !batch.isEmpty { batch.awaitCollection(in: session) }
        let containers = core.withLock { $0.containers.take() } ?? []
        if !containers.isEmpty { batch.onRelease { [session] in session.retire(containers) } }
        core.withLock { $0.batch = batch }
    }

    /// Adds the items that any worker has claimed to `held`, and then continues the round. Plain and escaped names have
    /// separate parents, so each of the `forms` needs its own listing.
    private func list(_ forms: [ItemName.Form], held: [String] = []) {
        guard let form = forms.last else {
            core.withLock { $0.round.recordListing(held) }
            return advance()
        }
        session.submit(.children(form.claims(recipe.path), watch: nil), deadline: .firm(at: deadline), owner: self) {
            [self] result in
            // A listing only saves requests, so the round can continue without it.
            guard case .success(.children(let names, _)) = result else { return list(forms.dropLast(), held: held) }
            let unescapedNames = form == .plain ? names : form.items(named: names).map(\.id)
            list(forms.dropLast(), held: held + unescapedNames)
        }
    }

    private func paths(_ index: Int) -> ClaimPaths {
        ClaimPaths(recipe.path, item: items[index], receipt: newReceipts.withLock { $0[index] } ?? receipt)
    }

    private func send(_ group: ClaimRound.Group) {
        guard group.indices.count > 1 else { return send(.first, group.indices[0]) }
        let transaction = ClaimTransaction(group.indices.map(paths), ownerData: record, acl: recipe.options.acl)
        submit(.commit(transaction.operations)) { [self] in handle(transaction.outcome(of: $0), of: group) }
    }

    private func submit(_ request: Request, handler: @escaping @Sendable (RequestResult) -> Void) {
        session.submitCounted(request, ticket: ticket, deadline: .firm(at: deadline), owner: self, handler: handler)
    }

    private func send(_ operation: ItemClaim.Operation, _ index: Int) {
        let paths = paths(index)
        let acl = recipe.options.acl
        let request: Request
        switch operation {
        case .first: request = .commit(ClaimTransaction([paths], ownerData: record, acl: acl).operations)
        case .next(let version): request = .commit(paths.nextClaim(after: version, record, acl))
        case .readRecord, .readOwnRecord: request = .get(paths.record, watch: nil)
        case .check: request = .commit([.check(paths.receipt, version: nil)])
        case .createParents: return createParents(of: index) { [self] in handle($0, [index]) }
        }
        submit(request) { [self] in handle(ItemClaim.Response($0), [index]) }
    }

    private func createParents(of index: Int, handler: @escaping @Sendable (ItemClaim.Response) -> Void) {
        let form = items[index].form
        ensureExists(form.claims(recipe.path)) { [self] result in
            if case .failure(let failure) = result { return handler(.failed(failure)) }
            ensureExists(form.records(recipe.path)) { [self] result in
                if case .failure(let failure) = result { return handler(.failed(failure)) }
                checkPrivacy(isLast: false)
                handler(.done)
            }
        }
    }

    /// Creates `folder` if it is missing. New containers are retired, which lets the session delete them once they are
    /// empty, when the run fails or its batch is released. One that is created after the run is retired immediately.
    private func ensureExists(_ folder: NodePath, handler: @escaping @Sendable (Result<Void, RequestFailure>) -> Void) {
        let onCreation: @Sendable (CreatedContainer) -> Void = { [self] container in
            let hasEnded = core.withLock { core in
                core.containers?.append(container)
                return core.containers == nil
            }
            if hasEnded { session.retire([container]) }
        }
        session.ensureExists(
            folder, data: [], acl: recipe.options.acl, from: recipe.path, deadline: .firm(at: deadline),
            onCreation: onCreation, handler: handler)
    }

    // MARK: Responses

    private func handle(_ outcome: ClaimTransaction.Outcome, of group: ClaimRound.Group) {
        @Sendable func repeatGroup() {
            core.withLock { $0.round.recordFailure(of: group) }
            advance()
        }
        switch outcome {
        case .response(let response): handle(response, group.indices)
        case .lacksRoom: repeatGroup()
        case .rejected(let position, let failure) where failure.code == .noNode && !hasEnded:
            // If this keeps failing, the groups shrink to single items, which report the cause.
            createParents(of: group.indices[position]) { _ in repeatGroup() }
        case .rejected(let position, let failure):
            let cause = group.indices[position]
            let isHeld = failure.failedOperation == ClaimPaths.ClaimIndex.claim
            core.withLock { $0.round.recordFailure(of: group, because: isHeld ? .held(cause) : .unfinished(cause)) }
            handle(.failed(failure), [cause])
        }
    }

    /// What remains to be done for an item, outside the mutex.
    private enum Action {
        case send(ItemClaim.Operation, Int)
        case sendLater(ItemClaim.Operation, Int)
        case end(RequestFailure)
        /// The item is no longer needed.
        case release(ClaimRemoval)
        case restart(Int, abandoning: ClaimRemoval)
    }

    /// Passes a response to the state machines of the items at `indices`, and performs their next steps.
    private func handle(_ response: ItemClaim.Response, _ indices: [Int]) {
        let actions = core.withLock { core in indices.flatMap { apply(response, $0, &core) } }
        var removals: [ClaimRemoval] = []
        var failure: RequestFailure?
        for action in actions {
            switch action {
            case .send(let operation, let index): send(operation, index)
            case .sendLater(let operation, let index): sendLater(operation, index)
            case .end(let cause): failure = failure ?? cause
            case .release(let removal): removals.append(removal)
            case .restart(let index, let removal):
                // A server may still execute the abandoned claim. A claim is recognized by the unique name of its receipt
                // znode, so the next one needs another name.
                removal.startIfClaimArrives()
                newReceipts.withLock { $0[index] = RandomUUID.next() }
                send(.first, index)
            }
        }
        ClaimRemoval.start(removals)
        if let failure { end(failure) } else { advance() }
    }

    private func apply(_ response: ItemClaim.Response, _ index: Int, _ core: inout Core) -> [Action] {
        guard var claim = core.claims.removeValue(forKey: index) else { return [] }
        let step = claim.handle(response)
        var release: [Action] { removal(of: index, claim, step).map { [.release($0)] } ?? [] }
        guard !core.isFinished else { return release }
        switch step {
        case .send(let operation):
            core.claims[index] = claim
            return [.send(operation, index)]
        case .sendLater(let operation):
            core.claims[index] = claim
            return [.sendLater(operation, index)]
        case .failed(let failure) where failure.code == .tooManyEphemeralNodes:
            core.round.recordLackOfRoom(for: index)
            // Items in flight have room. If they all turn out to be held, the batch is empty, which is no failure.
            if core.round.inFlight.isEmpty { core.shortage = failure }
            return []
        case .failed(let failure): return release + [.end(failure)]
        case .foreign:
            let detail =
                "\(paths(index).record) contains data that is not a claim record and was not overwritten; "
                + "delete that znode or use another path"
            return [.end(RequestFailure(.invalidArgument, detail: detail))]
        case .notExecuted:
            core.claims[index] = ItemClaim()
            return [.restart(index, abandoning: removal(of: paths(index), attempt: claim.attempt, zxid: nil))]
        case .taken:
            core.round.recordTaken(index)
            return []
        case .obtained(let zxid, let attempt, let previous):
            core.round.recordObtained(index)
            core.obtained.append(
                Obtained(index: index, paths: paths(index), zxid: zxid, attempt: attempt, previous: previous))
            return []
        }
    }

    private func sendLater(_ operation: ItemClaim.Operation, _ index: Int) {
        TimerThread.shared.schedule(at: .now + Self.busyPause) { [self] in
            if hasEnded { return handle(.failed(RequestFailure(.cancelled)), [index]) }
            // A server that rejects each request promptly would never let one time out.
            guard ContinuousClock.now < deadline else {
                return handle(.failed(RequestFailure(.requestTimedOut)), [index])
            }
            send(operation, index)
        }
    }

    /// Returns the removal for an item that is no longer needed, or `nil` if the last response shows it is not ours.
    private func removal(of index: Int, _ claim: ItemClaim, _ step: ItemClaim.Step) -> ClaimRemoval? {
        if case .obtained(let zxid, let attempt, _) = step {
            return removal(of: paths(index), attempt: attempt, zxid: zxid)
        }
        guard claim.outcomeIsUnknown else { return nil }
        var removal = removal(of: paths(index), attempt: claim.attempt, zxid: nil)
        removal.claimMayArriveLate = true
        return removal
    }

    /// Returns the removal for a claim on which no work was started. The record is kept if an earlier owner left the
    /// item unfinished.
    private func removal(of paths: ClaimPaths, attempt: Int, zxid: Int64?) -> ClaimRemoval {
        let configuration = recipe.client.configuration
        return ClaimRemoval(
            logger: configuration.logger, requestTimeout: configuration.requestTimeout, session: session, paths: paths,
            version: Int32(attempt), cleanly: attempt == 1, token: zxid.map { FencingToken(rawValue: $0) })
    }

    /// Fails the run and releases all claimed items. A claim in flight is released when its response arrives.
    private func end(_ failure: RequestFailure) {
        let removals = core.withLock { core -> [ClaimRemoval]? in
            guard !core.isFinished else { return nil }
            core.isFinished = true
            core.failure = failure
            defer { core.obtained = [] }
            return core.obtained.map { removal(of: $0.paths, attempt: $0.attempt, zxid: $0.zxid) }
        }
        guard let removals else { return }
        session.retire(core.withLock { $0.containers.take() } ?? [])
        // The caller resumes after the cleanup or after the timeout, whichever comes first.
        let resumeCaller: @Sendable () -> Void = { [ending] in ending.resolve(()) }
        TimerThread.shared.schedule(at: .now + ClaimRemoval.waitTimeout, resumeCaller)
        ClaimRemoval.start(removals) { [self] in
            // Wait twice: first for the claims in flight, and then for the releases that their responses trigger.
            afterPendingResponses { [self] in afterPendingResponses(resumeCaller) }
        }
    }

    /// Runs `body` once all earlier requests have their responses, which arrive in request order, or after 500 ms.
    private func afterPendingResponses(_ body: @escaping @Sendable () -> Void) {
        session.submit(.exists(recipe.path, watch: nil), deadline: .firm(after: .milliseconds(500))) { _ in body() }
    }
}
