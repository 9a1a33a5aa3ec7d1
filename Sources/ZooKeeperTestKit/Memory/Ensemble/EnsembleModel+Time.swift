package import ZooKeeper

/// The clock, and the behaviour that is driven by timers rather than by messages.
extension EnsembleModel {
    /// The time of the next timer, such as a ping or a session expiry.
    package var nextDue: Int64 {
        members.values.lazy.map { member in
            switch member.role {
            case .leading(let leadership):
                min(leadership.nextPing, leadership.nextContainerCheck, leadership.sessions.nextExpiry ?? .max)
            case .following(_, let heardAt):
                min(heardAt + configuration.syncTimeout + 1, member.delayedPingResponses.first?.due ?? .max)
            case .looking, .down: Int64.max
            }
        }.min() ?? .max
    }

    /// Advances the clock, firing each timer in order at its scheduled time. Does not deliver any messages.
    package mutating func advance(to time: Int64) {
        while nextDue <= time {
            now = max(now, nextDue)
            for member in members.keys.sorted() { runTimers(member) }
        }
        now = max(now, time)
    }

    private mutating func runTimers(_ member: MemberID) {
        switch members[member]?.role {
        case .leading: runLeaderTimers(member)
        case .following(let leader, let heardAt):
            if now - heardAt > configuration.syncTimeout { return stopServing(member) }
            while let relay = members[member]?.delayedPingResponses.first, relay.due <= now {
                members[member]?.delayedPingResponses.removeFirst()
                send(.touched(relay.sessions), from: member, to: leader)
            }
        case .looking, .down, nil: break
        }
    }

    private mutating func runLeaderTimers(_ leader: MemberID) {
        guard let leadership = members[leader]?.leadership else { return }
        for session in leadership.sessions.overdue(at: now) { expire(session, by: leader) }
        if leadership.nextContainerCheck <= now { deleteUnusedNodes(leader) }
        guard leadership.nextPing <= now else { return }
        for (follower, heardAt) in leadership.followers.sorted(by: { $0.key < $1.key })
        where now - heardAt > configuration.syncTimeout {
            withLeadership(of: leader) { $0.followers[follower] = nil }
            unlink(leader, follower)
        }
        let followers = members[leader]?.leadership?.followers.keys.sorted() ?? []
        guard followers.count + 1 >= configuration.quorum else { return stopServing(leader) }
        for follower in followers { send(.ping, from: leader, to: follower) }
        let next = now + max(1, configuration.tick / 2) + pingDelay
        withLeadership(of: leader) { $0.nextPing = next }
    }

    private mutating func deleteUnusedNodes(_ leader: MemberID) {
        let next = now + configuration.containerCheckInterval
        withLeadership(of: leader) { $0.nextContainerCheck = next }
        delete(listed: members[leader]?.tree.removable(at: now + clockOffset) ?? [], by: leader)
    }

    /// Deletes the znodes that the leader has found unused. A real server takes time to work through that list, and deletes
    /// each childless znode by its name, even if a persistent one has replaced the container (ZOOKEEPER-5129).
    package mutating func delete(listed paths: [NodePath], by leader: MemberID) {
        for path in paths {
            propose(0, by: leader) { leadership, _ in leadership.prepared.prepareRemoval(of: path) }
        }
    }

    /// Makes the leader expire a session, as it does when no member has had contact with the session within its
    /// timeout.
    package mutating func expire(_ session: Int64) {
        for member in members.keys.sorted() where members[member]?.leadership?.sessions.isOpen(session) == true {
            expire(session, by: member)
        }
    }

    private mutating func expire(_ session: Int64, by leader: MemberID) {
        propose(session, by: leader) { leadership, _ in
            leadership.sessions.markClosing(session)
            return .closeSession
        }
    }
}
