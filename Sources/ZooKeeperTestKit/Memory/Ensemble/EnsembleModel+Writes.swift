internal import ZooKeeper

/// Writes: the leader proposes a change, a quorum acknowledges it, the leader commits it, and each member then applies
/// it.
extension EnsembleModel {
    func leader(of member: MemberID) -> MemberID {
        members[member]?.leader ?? member
    }

    @discardableResult
    mutating func withLeadership<R>(of member: MemberID, _ body: (inout Leadership) -> R) -> R? {
        guard case .leading(var leadership) = members[member]?.role else { return nil }
        // Move the value out of the member during the call, so that `body` mutates it in place without a copy.
        members[member]?.role = .looking
        defer { members[member]?.role = .leading(leadership) }
        return body(&leadership)
    }

    /// Makes the leader of `member` propose a write, which fixes its position in the total order of writes.
    mutating func propose(_ forwarded: ForwardedRequest, from member: MemberID) {
        let leader = leader(of: member)
        propose(forwarded.session, forwarded.origin, by: leader) { leadership, now in
            switch forwarded.request {
            case .openSession(let timeout):
                leadership.sessions.track(forwarded.session, timeout: timeout, owner: member, at: now)
            case .closeSession:
                leadership.sessions.markClosing(forwarded.session)
            default:
                guard leadership.sessions.isOpen(forwarded.session) else {
                    return .rejection(.server(.sessionExpired))
                }
                if let owner = leadership.sessions.entries[forwarded.session]?.owner, owner != member {
                    return .rejection(.server(.sessionMoved))
                }
                // After an election, a session has no owner until its first write.
                leadership.sessions.setOwner(member, of: forwarded.session)
            }
            return leadership.prepared.prepare(
                forwarded.request, session: forwarded.session, identities: forwarded.identities)
        }
    }

    mutating func propose(
        _ session: Int64, _ origin: LoggedChange.Origin? = nil, by leader: MemberID,
        _ prepare: (inout Leadership, _ now: Int64) -> TreeChange
    ) {
        let now = now
        let date = now + clockOffset
        let proposal = withLeadership(of: leader) { leadership in
            let change = prepare(&leadership, now)
            leadership.lastProposed += 1
            let logged = LoggedChange(
                zxid: leadership.lastProposed, time: date, session: session, change: change, origin: origin)
            leadership.prepared.applyProposed(logged)
            leadership.outstanding.append(Leadership.Proposal(logged: logged, acknowledged: [leader]))
            return (logged, leadership.followers.keys.sorted())
        }
        guard let (logged, followers) = proposal else { return }
        members[leader]?.proposed.append(logged)
        for follower in followers { send(.proposal(logged), from: leader, to: follower) }
        commitAcknowledged(at: leader)
    }

    /// Commits, in order, the proposals that a quorum has acknowledged.
    mutating func commitAcknowledged(at leader: MemberID) {
        while let proposal = members[leader]?.leadership?.outstanding.first,
            proposal.acknowledged.count >= configuration.quorum
        {
            let followers = withLeadership(of: leader) { leadership in
                leadership.outstanding.removeFirst()
                leadership.prepared.recordCommit(of: proposal.logged.zxid)
                return leadership.followers.keys.sorted()
            }
            for follower in followers ?? [] { send(.commit(zxid: proposal.logged.zxid), from: leader, to: follower) }
            applyProposed(upTo: proposal.logged.zxid, at: leader)
            let behind = members[leader]?.leadership?.outstanding.first?.logged.zxid ?? .max
            respondToSyncs(before: behind, at: leader)
        }
    }

    /// Makes a member apply the proposals up to `zxid`, which it knows to be committed. For each one, the member sends
    /// the watch events before the response.
    mutating func applyProposed(upTo zxid: Int64, at member: MemberID) {
        while let logged = members[member]?.proposed.first, logged.zxid <= zxid {
            members[member]?.proposed.removeFirst()
            guard let (result, events) = members[member]?.tree.apply(logged) else { return }
            for change in events {
                for notification in members[member]?.watches.fire(change) ?? [] { notify(notification) }
            }
            finish(logged, result, at: member)
        }
    }

    private mutating func notify(_ notification: ServerWatches.AddressedEvent) {
        guard let connection = connections[notification.connection],
            AccessControl.allows(notification.acl, .read, connection.identities)
        else { return }
        send(.event(notification.event), on: notification.connection)
    }

    private mutating func finish(_ logged: LoggedChange, _ result: Result<Reply, TransportError>, at member: MemberID) {
        let origin = logged.origin.flatMap { connections[$0.connection]?.member == member ? $0 : nil }
        switch logged.change {
        case .openSession(let timeout):
            if let origin { finishConnecting(origin.connection, session: logged.session, timeout: timeout) }
        case .closeSession:
            if let origin { respond(to: origin, zxid: logged.zxid, result) }
            for (id, connection) in connections.sorted(by: { $0.key < $1.key })
            where connection.session == logged.session && connection.member == member { close(id) }
            withLeadership(of: member) { $0.sessions.remove(logged.session) }
        default:
            if let origin { respond(to: origin, zxid: logged.zxid, result) }
        }
    }

    // MARK: Sync

    /// Responds to a `sync` once everything that the leader has proposed so far is committed. If no proposal is
    /// outstanding, the leader responds immediately, without contacting its followers.
    mutating func sync(_ origin: LoggedChange.Origin, for member: MemberID) {
        let leader = leader(of: member)
        let isBehind = withLeadership(of: leader) { leadership in
            guard let last = leadership.outstanding.last?.logged.zxid else { return false }
            leadership.syncs.append(Leadership.Sync(afterZxid: last, member: member, origin: origin))
            return true
        }
        if isBehind == false { finishSync(origin, for: member, leader) }
    }

    private mutating func respondToSyncs(before zxid: Int64, at leader: MemberID) {
        let ready = withLeadership(of: leader) { leadership in
            let ready = leadership.syncs.filter { $0.afterZxid < zxid }
            leadership.syncs.removeAll { $0.afterZxid < zxid }
            return ready
        }
        for sync in ready ?? [] { finishSync(sync.origin, for: sync.member, leader) }
    }

    private mutating func finishSync(_ origin: LoggedChange.Origin, for member: MemberID, _ leader: MemberID) {
        if member == leader {
            respond(to: origin, zxid: members[member]?.tree.lastZxid ?? 0, .success(.done))
        } else {
            send(.synced(origin), from: leader, to: member)
        }
    }
}
