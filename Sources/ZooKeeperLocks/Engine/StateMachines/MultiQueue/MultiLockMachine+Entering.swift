import ZooKeeper

// MARK: - Entering the queues

/// Entering all queues, and finding out what has happened if the answer is lost.
extension MultiLockMachine {
    mutating func enter(_ uuid: String, _ isConnected: Bool, _ isVacant: Bool) {
        switch phase {
        case .idle, .betweenSessions: break
        // The contender was given up before there was a session.
        case .ended: return actions.append(.end)
        default: return
        }
        guard departure == nil else { return finish() }
        self.uuid = uuid
        self.isConnected = isConnected
        self.isVacant = isVacant
        begin(.enter)
    }

    mutating func created(_ result: Result<Entered, RequestFailure>, _ isFirst: Bool) {
        guard case .entering(_, var look) = phase else { return }
        if isVacant { complete(&look, after: result, isFirst) }
        become(.entering(created: result, look))
        judgeEntry()
    }

    /// Fills in the listings that follow from the answer to the creation. If none do, the queues have to be listed
    /// after all.
    private mutating func complete(_ look: inout Look, after created: Result<Entered, RequestFailure>, _ isFirst: Bool)
    {
        isVacant = false
        switch created {
        case .success(let entered) where isFirst: look.listed = entered.names.map { .success([$0]) }
        case .failure(let failure): look.listed = Array(repeating: .failure(failure), count: count)
        case .success: actions.append(.list(step: step))
        }
    }

    mutating func looked(_ note: (inout Look) -> Void) {
        switch phase {
        case .entering(let created, var look):
            note(&look)
            become(.entering(created: created, look))
            judgeEntry()
        case .recovering(let passed, var look, let isSecondLook):
            note(&look)
            become(.recovering(passed: passed, look, isSecondLook: isSecondLook))
            judgeRecovery()
        default:
            break
        }
    }

    private mutating func judgeEntry() {
        guard case .entering(let created?, let look) = phase, look.all != nil else { return }
        switch created {
        case .success(let entered) where entered.names.count != count:
            fail(RequestFailure(.internalInconsistency, detail: "an answer of the wrong kind"), "commit")
        case .success(let entered):
            identify(entered, look)
        case .failure(let failure) where failure.outcomeIsUnknown:
            begin(.recover(isSecondLook: false))
        case .failure where departure != nil:
            finish()
        case .failure(let failure) where failure.code == .noNode:
            // The transaction names only the first parent that is missing, and there may be more.
            parentAttempts < QueueMachine.maximumParentAttempts ? begin(.makeParents) : fail(failure, "create")
        case .failure(let failure) where failure.isTransient:
            retryLater(.enter)
        case .failure(let failure):
            fail(failure, "create")
        }
    }

    mutating func parentMade(_ queue: Int, _ result: Result<Void, RequestFailure>) {
        guard case .makingParents(var made) = phase else { return }
        made[queue] = result
        become(.makingParents(made))
        let all = made.compactMap { $0 }
        guard all.count == count else { return }
        let failed = all.enumerated().compactMap { queue, result -> (queue: Int, failure: RequestFailure)? in
            if case .failure(let failure) = result { (queue, failure) } else { nil }
        }
        if let (queue, failure) = failed.first(where: { !$0.failure.isTransient && !$0.failure.outcomeIsUnknown }) {
            culprit = queue
            fail(failure, "create")
        } else if failed.isEmpty {
            parentAttempts += 1
            begin(.enter)
        } else {
            retryLater(.makeParents)
        }
    }

    /// Continues when all queues are entered, under these names.
    private mutating func identify(_ entered: Entered, _ look: Look) {
        guard departure == nil else { return leave(nodes(named: entered.names)) }
        if let czxid = entered.czxid { return takePlaces(entered.names, look, czxid: czxid) }
        step += 1
        become(.identifying(names: entered.names, look))
        actions.append(.identify(Node(queue: 0, name: entered.names[0]), step: step))
    }

    mutating func identified(_ result: Result<(czxid: Int64, isOurs: Bool), RequestFailure>) {
        guard case .identifying(let names, let look) = phase else { return }
        switch result {
        case .success((let czxid, isOurs: true)):
            takePlaces(names, look, czxid: czxid)
        case .success:
            fail(
                RequestFailure(.internalInconsistency, detail: "\(names[0]) belongs to another session"), "exists",
                leaving: names)
        case .failure(let failure) where failure.isTransient || failure.outcomeIsUnknown:
            // The listings from the lost connection may be out of date.
            retryLater(.recover(isSecondLook: false))
        case .failure(let failure) where failure.code == .noNode:
            begin(.recover(isSecondLook: false))
        case .failure(let failure):
            fail(failure, "exists", leaving: names)
        }
    }

    private mutating func takePlaces(_ names: [String], _ look: Look, czxid: Int64) {
        guard let listed = look.all, case .some(let found) = look.layout else { return }
        switch found {
        case .success(layout): place(names, listed, czxid: czxid)
        case .success(let other):
            departure = layout.map { .stripesDisagree(expected: $0, found: other) }
            leave(nodes(named: names))
        case .failure(let failure) where failure.isTransient: retryLater(.recover(isSecondLook: false))
        case .failure(let failure) where failure.code == .noNode: begin(.recover(isSecondLook: false))
        case .failure(let failure): fail(failure, "get", leaving: names)
        }
    }

    private func nodes(named names: [String]) -> [Node] {
        names.enumerated().map { Node(queue: $0, name: $1) }
    }

    private mutating func fail(_ failure: RequestFailure, _ operation: String, leaving names: [String] = []) {
        departure = .failed(failure, operation: operation)
        culprit = culprit ?? failure.failedOperation
        names.isEmpty ? finish() : leave(nodes(named: names))
    }

    // MARK: Recovery from a lost answer

    mutating func flushed(_ result: Result<Void, RequestFailure>) {
        guard case .recovering(_, let look, let isSecondLook) = phase else { return }
        become(.recovering(passed: result, look, isSecondLook: isSecondLook))
        judgeRecovery()
    }

    private mutating func judgeRecovery() {
        guard case .recovering(let passed?, let look, let isSecondLook) = phase, let listed = look.all else { return }
        // An error is an answer too, since a quorum has agreed to it like to any other write.
        if case .failure(let failure) = passed, failure.isTransient {
            return retryLater(.recover(isSecondLook: isSecondLook))
        }
        var found: [Node] = []
        for (queue, result) in listed.enumerated() {
            switch result {
            case .success(let listing):
                found += listing.contenders(of: uuid).map(\.string).sorted()
                    .map { Node(queue: queue, name: $0) }
            case .failure(let failure) where failure.code == .noNode: break
            case .failure(let failure) where failure.isTransient:
                return retryLater(.recover(isSecondLook: isSecondLook))
            case .failure(let failure):
                let prefix = policy.prefix(uuid: uuid)
                actions.append(.leaveBehind(Node(queue: queue, name: prefix), failure))
                culprit = queue
                departure = departure ?? .failed(failure, operation: "children")
            }
        }
        attempts = 0
        judgeRecovery(found, look, isSecondLook)
    }

    private mutating func judgeRecovery(_ found: [Node], _ look: Look, _ isSecondLook: Bool) {
        if departure != nil {
            guard found.isEmpty, !isSecondLook else { return leave(found) }
            become(.resting(.recover(isSecondLook: true)))
            return pause(.untilStragglersAreGone)
        }
        if found.isEmpty { return begin(.enter) }
        // If there is one node in each queue, the transaction was executed, and nobody has touched what it created.
        guard found.map(\.queue) == Array(0..<count) else { return leave(found, isReturning: true) }
        identify(Entered(names: found.map(\.name)), look)
    }
}

// MARK: - The entry transaction

/// The transaction that enters all queues, and its answer.
extension MultiLockMachine {
    /// Returns the operations that create one node in each queue.
    ///
    /// If there are several queues, another node follows that nobody ever sees: it is created, written to and deleted.
    /// The answer to the write contains the id of the transaction, which the answer to a creation in a transaction
    /// lacks. That saves the round trip of asking for it. If there is only one queue, the answer to the creation
    /// contains the id.
    static func entry(
        _ paths: [NodePath], uuid: String, policy: QueuePolicy, record: [UInt8], acl: [ACL]
    ) -> [Transaction.Operation] {
        let prefix = policy.prefix(uuid: uuid)
        var operations = paths.map { path in
            Transaction.Operation.create(
                path.appending(unchecked: prefix), data: record, mode: .ephemeralSequential, acl: acl)
        }
        guard paths.count > 1 else { return operations }
        let passing = paths[0].appending(unchecked: "_t_\(uuid)")
        operations.append(.create(passing, data: [], mode: .ephemeral, acl: [.open]))
        operations.append(.set(passing, data: [], version: nil))
        operations.append(.delete(passing, version: nil))
        return operations
    }
}

extension MultiLockMachine.Entered {
    /// Reads the answer to the transaction; `nil` if it is of the wrong kind.
    init?(_ reply: Reply, count: Int) {
        switch reply {
        case .created(let path, let stat) where count == 1:
            self.init(names: [String(path.name)], czxid: stat.czxid)
        case .committed(let results):
            let names = results.prefix(count).compactMap { result in
                if case .created(let path) = result { String(path.name) } else { nil }
            }
            guard names.count == count else { return nil }
            let czxid = results.lazy.compactMap { if case .set(let stat) = $0 { stat.mzxid } else { nil } }.first
            self.init(names: names, czxid: czxid)
        default:
            return nil
        }
    }
}
