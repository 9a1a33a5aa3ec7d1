import ZooKeeper

/// Leaving the queue. The contender removes its own nodes and no others, and goes on until they are gone or the session
/// is.
extension QueueMachine {
    mutating func giveUp(_ reason: Departure) {
        guard departure == nil else { return }
        switch phase {
        case .held, .leaving, .ended:
            return
        case .front(let own), .proving(let own), .stalled(.list(let own)),
            .stalled(.listAndWatch(let own)), .stalled(.prove(let own)), .resting(.prove(let own)):
            departure = reason
            leave(own)
        case .listing(let own):
            departure = reason
            lookOnceMore()
            leave(own)
        case .waiting(let wait):
            departure = reason
            lookOnceMore()
            leave(wait.own, recording: rules.recordsWhenGivingUp)
        case .idle, .betweenSessions, .makingParents, .stalled(.enter), .stalled(.makeParents), .resting:
            departure = reason
            finish()
        case .entering, .recovering, .adopting, .stalled(.recover), .stalled(.adopt):
            // There may be a node, which is known only when the answer arrives.
            departure = reason
            if !isConnected { depart() }
        }
    }

    mutating func release() {
        guard case .held(let own, let isLost) = phase else { return }
        departure = .released
        guard !isLost else { return leave(own) }
        // A contender that holds together with others need not be the head, and says nothing about those ahead. A
        // writer that is becoming a reader may already have the reader's node, which the next contender has to wait
        // for.
        if policy.excludesAll, replacement == nil { actions.append(.yield(own)) }
        // If nobody was ahead, the next contender has seen that itself.
        leave(own, recording: policy.excludesAll && hasWaited && parentIsOurs == true)
    }

    mutating func leave(_ own: Own, recording: Bool = false) {
        become(.leaving)
        poke = nil
        if rules.forgetsCleanUp, departure != .released { return finish() }
        remove(own.name, recording: recording)
        // This comes after the removal of the writer's node. Once that node is gone, the transaction that would create
        // the reader's node fails.
        if let name = replacement?.name { remove(name) }
        dropReplacement(RequestFailure(.noNode))
        if !isConnected { depart() }
    }

    /// Lists the queue once more, so that a caller that waited in vain learns how many were ahead at the end.
    mutating func lookOnceMore() {
        if departure == .timedOut { actions.append(.list(step: Self.lastLookStep)) }
    }

    /// Evaluates the listing that was sent along with the removal.
    mutating func lookedOnceMore(_ result: Result<QueueListing, RequestFailure>) {
        guard case .leaving = phase, !hasDeparted, case .success(let queue) = result, let own = strays.keys.first else {
            return
        }
        lastLook =
            QueueView(queue, own: ContenderName(own), uuid: nil, policy: policy, rules: rules)?.summary ?? lastLook
    }

    // MARK: Removal of nodes

    mutating func remove(_ name: String, recording: Bool = false) {
        strays[name] = Removal(isUnderway: true, recording: recording)
        actions.append(.delete(name, recording: recording))
    }

    mutating func removeStrays() {
        for name in strays.keys.sorted() where strays[name]?.isUnderway == false { remove(name) }
    }

    mutating func deleted(_ name: String, _ result: Result<Void, RequestFailure>) {
        guard let removal = strays[name] else { return }
        switch result {
        case .success:
            strays[name] = nil
        case .failure(let failure) where failure.code == .noNode:
            // This is also the answer to a second request, if the answer to the first was lost.
            strays[name] = nil
        case .failure(let failure) where failure.isTransient || failure.outcomeIsUnknown:
            strays[name]?.isUnderway = false
            attempts += 1
            actions.append(.pause(.backOff(attempt: attempts), step: step))
        case .failure where removal.recording:
            // The contender may not write to the parent, so the node is deleted without being recorded there.
            remove(name)
        case .failure(let failure):
            strays[name] = nil
            actions.append(.leaveBehind(name, failure))
        }
        finishIfClean()
    }

    mutating func finishIfClean() {
        if case .leaving = phase, strays.isEmpty { finish() }
    }

    // MARK: End

    mutating func finish() {
        depart()
        guard strays.isEmpty else { return become(.leaving) }
        become(.ended)
        actions.append(.end)
    }

    mutating func depart() {
        guard let departure, !hasDeparted else { return }
        hasDeparted = true
        actions.append(.depart(departure, lastLook))
    }
}
