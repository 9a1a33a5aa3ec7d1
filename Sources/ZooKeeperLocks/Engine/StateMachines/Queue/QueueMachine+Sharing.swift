import ZooKeeper

/// Holding together with others: telling the contender behind that permits are taken, and becoming a reader.
///
/// Each of a semaphore's waiters watches the contender ahead. Only the first of them, the *front*, watches all holders.
/// When the front is granted its permits, the contender behind it still believes that the front waits, and is told
/// nothing of the holders. So a contender that is granted permits *pokes* its own node, that is, writes to it. It does
/// so after the grant, which is not delayed by that.
///
/// A waiter sets its watch before it lists the queue. If the listing shows the contender ahead as one that waits, the
/// poke is still to come, and the watch will report it.
extension QueueMachine {
    enum Poke: Hashable, Sendable {
        case due, underway
    }

    struct Replacement: Hashable, Sendable {
        var name: String
        var isUnderway: Bool
        /// Whether a proof has missed the writer's node, so that the lease rests on the reader's.
        var writerIsGone = false
    }

    mutating func pokeIfDue() {
        guard poke == .due, isConnected else { return }
        switch phase {
        case .held(let own, _), .proving(let own), .stalled(.prove(let own)), .resting(.prove(let own)):
            poke = .underway
            actions.append(.poke(own.name))
        default:
            break
        }
    }

    mutating func poked(_ name: String, _ result: Result<Void, RequestFailure>) {
        guard poke == .underway else { return }
        switch result {
        case .success:
            poke = nil
        case .failure(let failure) where failure.isTransient || failure.outcomeIsUnknown || failure.code == .badVersion:
            poke = .due
            attempts += 1
            if isConnected { actions.append(.pause(.backOff(attempt: attempts), step: step)) }
            return
        case .failure(let failure):
            poke = nil
            // If the node is gone, that tells the contenders behind.
            if failure.code != .noNode { actions.append(.cannotPoke(name, failure)) }
        }
        watchWhatMatters()
    }

    // MARK: Downgrade

    /// Replaces the writer's node by a reader's node with the same number, as Curator does. So the reader is ahead of
    /// everybody who waits.
    ///
    /// Both changes are made in one transaction, so that nobody finds the place empty. Whoever waits for the writer
    /// lists the queue again when the writer's node is gone.
    mutating func downgrade() {
        guard case .held(let own, isLost: false) = phase, policy.claim == .write, replacement == nil,
            let name = ContenderName(own.name)?.downgraded
        else {
            return actions.append(.tellDowngrade(.failure(RequestFailure(.invalidArgument))))
        }
        replacement = Replacement(name: name, isUnderway: false)
        replaceIfDue()
    }

    mutating func replaceIfDue() {
        guard let name = replacement?.name, replacement?.isUnderway == false, isConnected,
            case .held(let own, _) = phase
        else { return }
        replacement?.isUnderway = true
        actions.append(.replace(own.name, with: name))
    }

    mutating func replaced(_ name: String, _ result: Result<Void, RequestFailure>) {
        guard replacement?.name == name, case .held(let own, let isLost) = phase else { return }
        switch result {
        case .success:
            replaced(own, by: name, isLost)
        case .failure(let failure) where failure.code == .nodeExists:
            // The answer to an earlier attempt was lost. Nobody else has this name.
            replaced(own, by: name, isLost)
        case .failure(let failure) where failure.isTransient || failure.outcomeIsUnknown:
            replacement?.isUnderway = false
            attempts += 1
            if isConnected { actions.append(.pause(.backOff(attempt: attempts), step: step)) }
        case .failure(let failure):
            dropReplacement(failure)
            // The node that was to be replaced may be gone.
            watches[own.name] = nil
            watchWhatMatters()
        }
    }

    private mutating func replaced(_ own: Own, by name: String, _ isLost: Bool) {
        // The grant is the same, and so is the token.
        let reader = Own(name: name, czxid: own.czxid)
        replacement = nil
        policy.claim = .read
        watches[own.name] = nil
        become(.held(reader, isLost: isLost))
        actions.append(.tellDowngrade(.success(reader)))
        watchWhatMatters()
    }

    /// Handles a proof that has missed a node while the outcome of the downgrade is not known.
    mutating func missedDuringDowngrade(_ name: String, _ own: Own) {
        if name == own.name {
            replacement?.writerIsGone = true
        } else if name == replacement?.name {
            leaseEnded(.nodeDeleted)
        }
    }

    /// Returns the node that a holder's lease rests on.
    func holdingNode(_ own: Own) -> Own {
        guard let replacement, replacement.writerIsGone else { return own }
        return Own(name: replacement.name, czxid: own.czxid)
    }

    /// Gives up the downgrade, and reports why.
    mutating func dropReplacement(_ failure: RequestFailure) {
        guard replacement != nil else { return }
        replacement = nil
        actions.append(.tellDowngrade(.failure(failure)))
    }
}
