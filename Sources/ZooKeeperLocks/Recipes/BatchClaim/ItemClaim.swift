import ZooKeeper

/// The state machine that claims one item. It performs no I/O: it takes a response and returns the next step.
struct ItemClaim: Sendable {
    enum Operation: Hashable, Sendable {
        /// Claim an item that has no record, which is the usual case.
        case first
        /// Claim an item whose existing record has the given version.
        case next(after: Int32)
        case createParents
        case readRecord
        /// Check whether our receipt exists. The check is a write; see ``QueueMachine/QueueRequest/flush(step:)``.
        case check
        /// Read the record written by the transaction that created our receipt.
        case readOwnRecord
    }

    enum Response: Sendable {
        /// The `Stat` of the record after the write.
        case claimed(Stat)
        case record([UInt8], Stat)
        case done
        case failed(RequestFailure)

        init(_ result: RequestResult) {
            switch result {
            case .failure(let failure): self = .failed(failure)
            case .success(.data(let data, let stat)): self = .record(data, stat)
            case .success(.committed(let results)): self = results.firstStat.map { .claimed($0) } ?? .done
            case .success: self = .failed(.unexpectedReply)
            }
        }
    }

    enum Step: Sendable {
        case send(Operation)
        /// Send the request after a delay, because the server is overloaded.
        case sendLater(Operation)
        /// - Parameter previous: The previous owner, if it did not release the item cleanly.
        case obtained(zxid: Int64, attempt: Int, previous: Owner?)
        case taken
        /// The claim whose response was lost has not been executed. Abandon it, and start again with another receipt.
        case notExecuted
        /// The record's znode contains another application's data.
        case foreign
        case failed(RequestFailure)
    }

    private(set) var operation = Operation.first
    /// Whether the response to a claim was lost, so that we may own the item without having had confirmation.
    private(set) var outcomeIsUnknown = false
    /// The attempt number that the most recent claim request has if it succeeds.
    private(set) var attempt = 1
    private var previous: Owner?
    private var parentCreations = 0

    private static let maximumParentCreations = 10

    /// Returns the step that follows the response to the current `operation`.
    ///
    /// A claim writes its owner to the item's record, whose version counts the attempts. It also creates a receipt, an
    /// ephemeral child of the record, with a name that is unique to that claim.
    mutating func handle(_ response: Response) -> Step {
        if case .failed(let failure) = response { return failed(failure) }
        switch (operation, response) {
        case (.first, .claimed(let stat)), (.next, .claimed(let stat)):
            return .obtained(zxid: stat.mzxid, attempt: Int(stat.version), previous: previous)
        case (.createParents, .done):
            return send(.first)
        case (.readRecord, .record(let data, let stat)):
            // If a receipt exists, its owner also holds the claim.
            guard stat.numChildren == 0 else { return .taken }
            previous = Owner(data)
            let isClaimRecord = previous != nil || data.isEmpty
            guard isClaimRecord else { return .foreign }
            return send(.next(after: stat.version))
        case (.check, .done):
            // Our receipt exists, so the claim whose response was lost has been executed.
            return send(.readOwnRecord)
        case (.readOwnRecord, .record(_, let stat)):
            let attempt = Int(stat.version)
            return .obtained(zxid: stat.mzxid, attempt: attempt, previous: attempt > 1 ? previous : nil)
        default:
            return .failed(RequestFailure(.internalInconsistency, detail: "unexpected response type"))
        }
    }

    private mutating func send(_ operation: Operation) -> Step {
        self.operation = operation
        if case .first = operation {
            attempt = 1
            previous = nil
        }
        if case .next(let version) = operation { attempt = Int(version) + 1 }
        return .send(operation)
    }

    private mutating func failed(_ failure: RequestFailure) -> Step {
        switch operation {
        case .first, .next: claimFailed(failure)
        case .check where failure.code == .noNode: .notExecuted
        case .readRecord where failure.code == .noNode: send(.first)
        default: retryIfTransient(failure)
        }
    }

    /// Returns the step after a failure of the transaction that claims the item. That transaction creates the ephemeral
    /// claim, and then creates or updates the persistent record of the item's attempts.
    private mutating func claimFailed(_ failure: RequestFailure) -> Step {
        switch (failure.code, failure.failedOperation) {
        case (.nodeExists, ClaimPaths.ClaimIndex.claim): return .taken
        // A record without a claim shows that an earlier owner left the item unfinished.
        case (.nodeExists, ClaimPaths.ClaimIndex.record): return send(.readRecord)
        // Another owner claimed the item first, and its attempt has already ended.
        case (.badVersion, _): return send(.readRecord)
        // The record has been deleted since it was read.
        case (.noNode, ClaimPaths.ClaimIndex.record) where operation != .first: return send(.first)
        case (.noNode, _) where parentCreations < Self.maximumParentCreations:
            parentCreations += 1
            return send(.createParents)
        default: break
        }
        if failure.outcomeIsUnknown {
            // The claim may have been executed, so do not repeat it. Check for its receipt.
            outcomeIsUnknown = true
            operation = .check
        }
        return retryIfTransient(failure)
    }

    private func retryIfTransient(_ failure: RequestFailure) -> Step {
        switch failure.code {
        case .connectionLost: .send(operation)
        case let code where code.isBusy: .sendLater(operation)
        default: .failed(failure)
        }
    }
}
