import ZooKeeper

/// The steps by which one item is claimed. A pure value: it takes an answer and returns what to ask next.
struct ItemClaim: Sendable {
    enum Question: Hashable, Sendable {
        /// The first attempt at this item, as nearly all are.
        case first
        /// The next attempt at an item whose record has this version.
        case next(after: Int32)
        case makeParents
        case readRecord
        /// Whether the mark exists. This is a write, so everything that was asked before is decided when the answer
        /// comes.
        case check
        /// Read what the transaction that created the mark has written.
        case readOwnRecord
    }

    enum Answer: Sendable {
        /// The record after it was written.
        case claimed(Stat)
        case record([UInt8], Stat)
        case done
        case failed(RequestFailure)
    }

    enum Verdict: Sendable {
        case ask(Question)
        /// Ask later: the servers are too busy.
        case askLater(Question)
        /// - Parameter previous: The last owner, if it did not release the item.
        case obtained(zxid: Int64, attempt: Int, previous: Owner?)
        case taken
        /// The znode in the place of the record has data of another program.
        case foreign
        case failed(RequestFailure)
    }

    private(set) var question = Question.first
    /// Whether the answer to a claim was lost, so that the item may be ours although nothing has confirmed it.
    private(set) var isDoubtful = false
    /// The number of the attempt that the last claim would be.
    private(set) var attempt = 1
    /// Whether somebody has the claim. That may be this very claim.
    private var isTaken = false
    private var previous: Owner?
    private var parentsMade = 0

    private static let maximumParents = 10

    mutating func answered(_ answer: Answer) -> Verdict {
        if case .failed(let failure) = answer { return failed(failure) }
        switch (question, answer) {
        case (.first, .claimed(let stat)), (.next, .claimed(let stat)):
            return .obtained(zxid: stat.mzxid, attempt: Int(stat.version), previous: previous)
        case (.makeParents, .done):
            return ask(.first)
        case (.readRecord, .record(let data, let stat)):
            // An owner whose mark is there has the claim, too.
            guard stat.numChildren == 0 else { return taken() }
            previous = Owner(data)
            guard previous != nil || data.isEmpty else { return .foreign }
            return ask(.next(after: stat.version))
        case (.check, .done):
            return ask(.readOwnRecord)
        case (.readOwnRecord, .record(_, let stat)):
            return .obtained(zxid: stat.mzxid, attempt: Int(stat.version), previous: stat.version > 1 ? previous : nil)
        default:
            return .failed(RequestFailure(.internalInconsistency, detail: "an unexpected kind of answer"))
        }
    }

    private mutating func ask(_ question: Question) -> Verdict {
        self.question = question
        if case .first = question {
            attempt = 1
            previous = nil
        }
        if case .next(let version) = question { attempt = Int(version) + 1 }
        return .ask(question)
    }

    private mutating func taken() -> Verdict {
        guard isDoubtful else { return .taken }
        isTaken = true
        return ask(.check)
    }

    private mutating func failed(_ failure: RequestFailure) -> Verdict {
        switch question {
        case .first, .next: claimFailed(failure)
        case .check where failure.code == .noNode:
            // The check is a write, so by this answer everything that was lost has been decided, too.
            isTaken ? .taken : ask(.first)
        case .readRecord where failure.code == .noNode: ask(.first)
        default: again(failure)
        }
    }

    private mutating func claimFailed(_ failure: RequestFailure) -> Verdict {
        switch (failure.code, failure.failedOperation) {
        case (.nodeExists, 0): return taken()
        case (.nodeExists, 1): return ask(.readRecord)
        // Another owner was faster, and its attempt is over already.
        case (.badVersion, _): return ask(.readRecord)
        case (.noNode, 1) where question != .first: return ask(.first)
        case (.noNode, _) where parentsMade < Self.maximumParents:
            parentsMade += 1
            return ask(.makeParents)
        default: break
        }
        if failure.outcomeIsUnknown { isDoubtful = true }
        guard isDoubtful, failure.code == .connectionLost else { return again(failure) }
        return ask(.check)
    }

    private func again(_ failure: RequestFailure) -> Verdict {
        switch failure.code {
        case .connectionLost: .ask(question)
        case let code where code.isBusy: .askLater(question)
        default: .failed(failure)
        }
    }
}
