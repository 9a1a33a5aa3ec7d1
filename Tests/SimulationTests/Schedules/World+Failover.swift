@testable import ZooKeeper
@testable import ZooKeeperLocks
@testable import ZooKeeperTestKit

/// The situations that the failover schedules must reach.
enum FailoverSituation: String, CaseIterable {
    case earlyMove = "early moves"
    case lockKept = "moves after which a holder's lease continued from the handshake's floor"
    case returned = "returns to the abandoned server"
    case overtaking = "revalidations that overtook requests"
    case stolen = "late handshakes that took over a session"
    case rejected = "late writes that the leader rejected"
    case acceptedAfterReturn = "late writes accepted after a return"
    case acceptedAfterTheft = "late writes accepted after a late handshake"
    case lateCreate = "znodes created by abandoned requests"
}

/// Stalled followers, and clients that leave them early.
extension World {
    mutating func stallFollower() {
        guard model.members.values.allSatisfy(\.stalled.isEmpty), let member = random.element(of: followers) else {
            return
        }
        let end = now + random.within(setting.timeout / 4...2 * setting.timeout)
        for queue in ForwardingQueue.allCases where queue == .requests || random.chance(70) {
            note("member \(member.number) stops forwarding \(queue)")
            model.stall(queue, of: member)
            eventQueue.add(.resume(queue, member), at: end + (queue == .requests ? 0 : random.within(0...200) - 150))
        }
    }

    mutating func resume(_ queue: ForwardingQueue, of member: MemberID) {
        note("member \(member.number) forwards \(queue) again")
        model.resume(queue, of: member)
    }

    /// Drops a connection whose handshake or oldest request is overdue. A real client also requires a successful temporary session,
    /// and tries the abandoned server last. Safety must not depend on either, so this client moves more freely.
    mutating func leaveSilentServer(_ number: Int) {
        let client = clients[number]
        guard setting.forwardingStalls != nil, let connection = client.link.connection,
            let start = client.link.isConnected ? client.outstanding.first?.start : client.lastReceived,
            now - max(start, client.lastReceived) > client.timeout / 14
        else { return }
        if client.link.isConnected {
            count(.earlyMove)
            clients[number].abandonedMember = model.connections[connection]?.member
            clients[number].isMoving = true
        }
        dropConnection(number)
    }

    // MARK: Coverage

    mutating func count(_ situation: FailoverSituation) { checker.situations[situation, default: 0] += 1 }

    mutating func countReturn(_ number: Int, _ connection: ConnectionID) {
        guard let member = model.connections[connection]?.member, clients[number].abandonedMember == member else {
            return
        }
        clients[number].abandonedMember = nil
        count(.returned)
    }

    mutating func countCompletedMove(_ number: Int) {
        guard clients[number].isMoving else { return }
        clients[number].isMoving = false
        let holds = contenders.contains { $0.client == number && $0.isInBody && !$0.isLost }
        if holds, clients[number].lease.clock.base == clients[number].lease.clock.floor { count(.lockKept) }
    }

    /// Classifies the message that `link` is about to deliver.
    mutating func countLateMessage(on link: Link) {
        guard setting.forwardingStalls != nil, case .between(let sender, let leader) = link,
            model.canReach(sender, leader), case .peer(let message)? = model.links[link]?.first,
            let sessions = model.members[leader]?.leadership?.sessions
        else { return }
        switch message {
        case .revalidate(let session, let connection):
            let backlog = model.members[sender]?.stalled[.requests] ?? []
            if backlog.contains(where: { if case .request(let old) = $0 { old.session == session } else { false } }) {
                count(.overtaking)
            }
            guard let current = member(of: session, after: connection) else { return }
            if current != sender, sessions.entries[session]?.owner == current { count(.stolen) }
        case .request(let request):
            guard let origin = request.origin, let current = member(of: request.session, after: origin.connection)
            else { return }
            guard sessions.entries[request.session]?.owner == sender else { return count(.rejected) }
            count(current == sender ? .acceptedAfterReturn : .acceptedAfterTheft)
        default: break
        }
    }

    /// Returns the member that a session is connected to, if that connection is newer than `old`.
    private func member(of session: Int64, after old: ConnectionID) -> MemberID? {
        guard case .connected(let current)? = clients.first(where: { $0.session == session })?.link, current > old
        else { return nil }
        return model.connections[current]?.member
    }
}
