import ZooKeeper

/// The state machine that claims one item. It performs no I/O: it takes a response and returns the next step.
struct ItemClaim: Sendable {
    enum Question: Hashable, Sendable {
        /// Claim an item that has no record, which is the usual case.
        case first
        /// Claim an item whose existing record has the given version.
        case next(after: Int32)
        case makeParents
        case readRecord
        /// Check whether our marker exists. The check is sent as a write, so the outcome of every earlier request is
        /// final when its response arrives.
        case check
        /// Read the record written by the transaction that created our marker.
        case readOwnRecord
    }

    enum Answer: Sendable {
        /// The `Stat` of the record after the write.
        case claimed(Stat)
        case record([UInt8], Stat)
        case done
        case failed(RequestFailure)
    }

    enum Verdict: Sendable {
        case ask(Question)
        /// Send the request after a delay, because the server is overloaded.
        case askLater(Question)
        /// - Parameter previous: The previous owner, if it did not release the item cleanly.
        case obtained(zxid: Int64, attempt: Int, previous: Owner?)
        case taken
        /// The record's znode contains another application's data.
        case foreign
        case failed(RequestFailure)
    }

    private(set) var operation = Question.first
    /// Whether the response to a claim was lost, so that we may own the item without having had confirmation.
    private(set) var isDoubtful = false
    /// The attempt number that the most recent claim request has if it succeeds.
    private(set) var attempt = 1
    /// Whether a claim on the item is known to exist. It may be our own.
    private var isTaken = false
    private var previous: Owner?
    private var parentCreations = 0

    private static let maximumParentCreations = 10

    mutating func answered(_ response: Answer) -> Verdict {
        if case .failed(let failure) = response { return failed(failure) }
        switch (operation, response) {
        case (.first, .claimed(let stat)), (.next, .claimed(let stat)):
            return .obtained(zxid: stat.mzxid, attempt: Int(stat.version), previous: previous)
        case (.makeParents, .done):
            return ask(.first)
        case (.readRecord, .record(let data, let stat)):
            // If a marker exists, its owner also holds the claim.
            guard stat.numChildren == 0 else { return taken() }
            previous = Owner(data)
            guard previous != nil || data.isEmpty else { return .foreign }
            return ask(.next(after: stat.version))
        case (.check, .done):
            return ask(.readOwnRecord)
        case (.readOwnRecord, .record(_, let stat)):
            return .obtained(zxid: stat.mzxid, attempt: Int(stat.version), previous: stat.version > 1 ? previous : nil)
        default:
            return .failed(RequestFailure(.internalInconsistency, detail: "unexpected response type"))
        }
    }

    private mutating func ask(_ operation: Question) -> Verdict {
        self.operation = operation
        if case .first = operation {
            attempt = 1
            previous = nil
        }
        if case .next(let version) = operation { attempt = Int(version) + 1 }
        return .ask(operation)
    }

    private mutating func taken() -> Verdict {
        guard isDoubtful else { return .taken }
        isTaken = true
        return ask(.check)
    }

    private mutating func failed(_ failure: RequestFailure) -> Verdict {
        switch operation {
        case .first, .next: claimFailed(failure)
        case .check where failure.code == .noNode:
            // The check is a write, so any request whose response was lost has a final outcome by now.
            isTaken ? .taken : ask(.first)
        case .readRecord where failure.code == .noNode: ask(.first)
        default: retryIfTransient(failure)
        }
    }

    private mutating func claimFailed(_ failure: RequestFailure) -> Verdict {
        switch (failure.code, failure.failedOperation) {
        case (.nodeExists, 0): return taken()
        case (.nodeExists, 1): return ask(.readRecord)
        // Another owner claimed the item first, and its attempt has already ended.
        case (.badVersion, _): return ask(.readRecord)
        case (.noNode, 1) where operation != .first: return ask(.first)
        case (.noNode, _) where parentCreations < Self.maximumParentCreations:
            parentCreations += 1
            return ask(.makeParents)
        default: break
        }
        if failure.outcomeIsUnknown { isDoubtful = true }
        guard isDoubtful, failure.code == .connectionLost else { return retryIfTransient(failure) }
        return ask(.check)
    }

    private func retryIfTransient(_ failure: RequestFailure) -> Verdict {
        switch failure.code {
        case .connectionLost: .ask(operation)
        case let code where code.isBusy: .askLater(operation)
        default: .failed(failure)
        }
    }
}
