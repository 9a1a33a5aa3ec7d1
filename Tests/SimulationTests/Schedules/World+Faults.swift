import ZooKeeper
import ZooKeeperTestKit

@testable import ZooKeeperLocks

/// Fault injection.
extension World {
    mutating func plan(_ fault: Fault) {
        let mean: Int64? =
            switch fault {
            case .breakConnection: setting.breaks
            case .freeze: setting.freezes
            case .partition: setting.partitions
            case .crash: setting.crashes
            case .election: setting.elections
            case .deposition: setting.depositions
            case .abandonment: setting.abandonments
            case .externalWrite: setting.externalWrites
            case .deletion: setting.deletions
            case .pathRemoval: setting.pathRemovals
            case .forwardingStall: setting.forwardingStalls
            }
        if let mean { eventQueue.add(.fault(fault), at: now + random.waiting(mean: 2 * mean)) }
    }

    mutating func inject(_ fault: Fault) {
        guard !faultsStopped else { return }
        plan(fault)
        let members = model.members.keys.sorted()
        switch fault {
        case .breakConnection:
            dropConnection(random.below(clients.count))
        case .freeze:
            let number = random.below(clients.count)
            clients[number].frozenUntil = now + max(setting.shortestFreeze, random.waiting(mean: setting.freezeLength))
            note("client \(number) receives nothing until \(clients[number].frozenUntil)")
        case .partition:
            guard model.partitions.isEmpty, let member = random.element(of: members) else { return }
            note("member \(member.number) is partitioned")
            model.isolate(member)
            let length = max(setting.shortestPartition, random.waiting(mean: setting.partitionLength))
            eventQueue.add(.heal(fault, member), at: now + length)
        case .crash:
            guard members.allSatisfy({ model.members[$0]?.role != .down }), let member = random.element(of: members)
            else { return }
            note("member \(member.number) crashes")
            model.crash(member)
            eventQueue.add(.heal(fault, member), at: now + random.waiting(mean: setting.crashLength))
        case .election:
            guard let leader = members.first(where: { model.members[$0]?.leadership != nil }) else { return }
            note("the leader \(leader.number) steps down")
            model.stopServing(leader)
        case .deposition:
            // The followers notice their closed connections, but the leader does not.
            guard model.partitions.isEmpty, let leader = members.first(where: { model.members[$0]?.leadership != nil })
            else {
                return
            }
            note("the leader \(leader.number) is partitioned, and the other members start an election")
            model.isolate(leader)
            for member in members where member != leader { model.stopServing(member) }
            runElections(again: false)
            eventQueue.add(.heal(.partition, leader), at: now + random.waiting(mean: setting.partitionLength))
        case .forwardingStall: stallFollower()
        case .abandonment:
            let number = random.below(clients.count)
            if clients[number].session != 0 { endSession(number) }
        case .externalWrite:
            guard let name = random.element(of: checker.contenderNames.keys.sorted()) else { return }
            sendExternally(.set(Self.path.appending(unchecked: name), data: [1], version: nil))
        case .deletion:
            guard let name = random.element(of: checker.contenderNames.keys.sorted()) else { return }
            checker.deletedExternally.insert(name)
            sendExternally(.delete(Self.path.appending(unchecked: name), version: nil))
        case .pathRemoval:
            // Like a real server, do not remove a new container that has never had children.
            if checker.contenderNames.isEmpty, checker.hasHadChildren {
                sendExternally(.delete(Self.path, version: nil))
            }
        }
    }

    mutating func heal(_ fault: Fault, _ member: MemberID) {
        switch fault {
        case .partition:
            note("the partition heals")
            lastStall = now
            model.heal()
        case .crash:
            note("member \(member.number) restarts")
            model.restart(member)
        default: break
        }
    }

    /// Makes members without a leader join one or start an election.
    mutating func runElections() {
        runElections(again: true)
    }

    private mutating func runElections(again: Bool) {
        if again { eventQueue.add(.runElections, at: now + 100 + random.within(0...100)) }
        for member in model.members.keys.sorted() where model.members[member]?.role == .looking {
            if !model.join(member), model.elect(member) { note("member \(member.number) becomes the leader") }
        }
    }

    /// Stops injecting faults and heals those in progress.
    mutating func stopFaults() {
        note("no more faults")
        faultsStopped = true
        model.heal()
        for member in model.members.keys.sorted() {
            model.restart(member)
            for queue in ForwardingQueue.allCases { model.resume(queue, of: member) }
        }
        for number in clients.indices { clients[number].frozenUntil = 0 }
    }

    /// Sends a request from an external client that does not follow the lock protocol.
    private mutating func sendExternally(_ request: ServerRequest) {
        guard let leader = model.members.keys.sorted().first(where: { model.members[$0]?.leadership != nil }),
            let externalConnection = model.open(with: leader)
        else { return }
        note("an external client sends \(request)")
        model.send(.connect(session: 0, timeout: 2000, lastZxid: 0), on: externalConnection)
        externalRequests[externalConnection] = request
    }

    /// Handles a packet addressed to an external client.
    mutating func receive(_ packet: ServerPacket, onExternal externalConnection: ConnectionID) {
        guard case .connected = packet, let request = externalRequests.removeValue(forKey: externalConnection) else {
            return model.breakConnection(externalConnection)
        }
        model.send(.request(number: 1, request), on: externalConnection)
    }
}
