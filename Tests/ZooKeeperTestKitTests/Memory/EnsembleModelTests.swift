import Testing
import ZooKeeper
import ZooKeeperTestKit

/// Tests replication lag, partitions and leader election in the ensemble model.
@Suite struct EnsembleModelTests {
    /// Observed on real servers: a holder connected to a partitioned member can still read its own znode after the
    /// leader has deleted it.
    @Test func partitionedMemberServesReadsAfterLeaderExpiresSession() throws {
        let harness = ModelHarness(members: 3)
        let holder = try #require(harness.connect(to: 1))
        let other = try #require(harness.connect(to: 0))
        #expect(harness.sendAndReceive(.create("/lock", .ephemeral), on: holder).isSuccess)
        harness.model.isolate(MemberID(1))
        var lost: Int64?
        var lastSeenByHolder: Int64 = 0
        for _ in 0..<200 {
            harness.advance(100, pinging: [holder, other])
            if lost == nil, harness.sendAndReceive(.exists("/lock"), on: other).code == .noNode {
                lost = harness.model.now
            }
            if harness.sendAndReceive(.exists("/lock"), on: holder).isSuccess { lastSeenByHolder = harness.model.now }
        }
        let at = try #require(lost)
        // With a 4 s timeout and a 1 s tick, the session expires at least 4 s after its last activity, and at most one
        // tick and one ping later than that.
        #expect((4000...6500).contains(at), "\(at)")
        // The member notices the partition only after `syncLimit` ticks.
        #expect(lastSeenByHolder > at + 3000 && lastSeenByHolder < 10_500, "\(lastSeenByHolder)")
        #expect(harness.isClosed(holder))
    }

    @Test func writeThroughPartitionedMemberBlocksUntilHealed() throws {
        let harness = ModelHarness(members: 3)
        let client = try #require(harness.connect(to: 1))
        harness.model.isolate(MemberID(1))
        let write = harness.send(.create("/a"), on: client)
        let read = harness.send(.exists("/"), on: client)
        harness.advance(3000, pinging: [client])
        #expect(harness.response(write, on: client) == nil)
        // Responses are sent in request order, so the read waits too.
        #expect(harness.response(read, on: client) == nil)
        harness.model.heal()
        harness.deliverAll()
        #expect(harness.response(write, on: client).isSuccess)
        #expect(harness.response(read, on: client).isSuccess)
    }

    @Test func laggingFollowerServesStaleReadsUntilSync() throws {
        let harness = ModelHarness(members: 3)
        let late = MemberID(2)
        let reader = try #require(harness.connect(to: 2))
        let writer = try #require(harness.connect(to: 0))
        let isUndelayed: (Link) -> Bool = { $0 != .between(MemberID(0), late) }
        let write = harness.send(.create("/a"), on: writer)
        harness.deliverAll(where: isUndelayed)
        #expect(harness.response(write, on: writer).isSuccess)
        let before = harness.send(.exists("/a"), on: reader)
        harness.deliverAll(where: isUndelayed)
        #expect(harness.response(before, on: reader).code == .noNode)
        let sync = harness.send(.sync, on: reader)
        let after = harness.send(.exists("/a"), on: reader)
        harness.deliverAll(where: isUndelayed)
        #expect(harness.response(sync, on: reader) == nil)
        harness.deliverAll()
        #expect(harness.response(sync, on: reader).isSuccess)
        #expect(harness.response(after, on: reader).isSuccess)
    }

    @Test func aWriteNeedsAQuorum() throws {
        let harness = ModelHarness(members: 3)
        let client = try #require(harness.connect(to: 0))
        harness.model.crash(MemberID(1))
        #expect(harness.sendAndReceive(.create("/a"), on: client).isSuccess)
        harness.model.isolate(MemberID(0))
        let write = harness.send(.create("/b"), on: client)
        harness.deliverAll()
        #expect(harness.response(write, on: client) == nil)
        // The leader times out waiting for its followers, steps down and closes its client connections.
        harness.advance(12_000, pinging: [client])
        #expect(harness.leaders().isEmpty)
        #expect(harness.isClosed(client))
    }

    @Test func watchEventPrecedesResponseToWrite() throws {
        let harness = ModelHarness(members: 3)
        let client = try #require(harness.connect(to: 1))
        _ = harness.sendAndReceive(.create("/a"), on: client)
        _ = harness.sendAndReceive(.exists("/a", watch: true), on: client)
        harness.received = [:]
        let write = harness.send(.set("/a"), on: client)
        harness.deliverAll()
        let packets = harness.received[client, default: []]
        try #require(packets.count == 2)
        #expect(packets[0] == .event(WatchEvent(.dataChanged, path: NodePath(unchecked: "/a"))))
        if case .response(write, _, .success) = packets[1] {} else { Issue.record("\(packets[1])") }
    }

    @Test func followerReportsSessionActivityOnlyInPingResponses() throws {
        let harness = ModelHarness(members: 3)
        let client = try #require(harness.connect(to: 1))
        let session = try #require(harness.session(of: client))
        harness.advance(60_000, pinging: [client])
        #expect(!harness.isClosed(client))
        // Without a ping response, the session is not extended, even though the client is active and its write is
        // committed.
        let leader = MemberID(0)
        func expiry() -> Int64? { harness.model.members[leader]?.leadership?.sessions.entries[session]?.expiresAt }
        let before = try #require(expiry())
        harness.model.advance(to: harness.model.now + 400)
        #expect(harness.sendAndReceive(.create("/a"), on: client).isSuccess)
        #expect(expiry() == before)
        harness.advance(1600, pinging: [client])
        #expect(try #require(expiry()) > before)
    }

    @Test func sessionsExpireOnTickBoundariesAndNeverEarly() throws {
        for start in stride(from: Int64(0), to: 1000, by: 130) {
            let harness = ModelHarness(members: 1)
            harness.advance(start)
            let client = try #require(harness.connect(to: 0))
            let connected = harness.model.now
            _ = harness.sendAndReceive(.create("/e", .ephemeral), on: client)
            while harness.model.members[MemberID(0)]?.tree.ephemerals.isEmpty == false { harness.advance(1) }
            let lived = harness.model.now - connected
            #expect((4000...5100).contains(lived), "\(lived) from \(start)")
            #expect(harness.model.now % 1000 < 101)
        }
    }

    @Test func timeoutsAreNegotiated() throws {
        for (requested, negotiated) in [(1, 2000), (5000, 5000), (1_000_000, 20_000)] as [(Int64, Int64)] {
            let harness = ModelHarness(members: 1)
            let client = try #require(harness.connect(to: 0, timeout: requested))
            let session = try #require(harness.session(of: client))
            #expect(harness.received[client] == [.connected(session: session, timeout: negotiated)])
        }
    }

    @Test func writeThroughPreviousMemberIsRejectedAfterSessionMoves() throws {
        let harness = ModelHarness(members: 3)
        let old = try #require(harness.connect(to: 1))
        let session = try #require(harness.session(of: old))
        // This write is still in flight when the client abandons the connection.
        harness.send(.create("/a"), on: old)
        harness.deliverAll { if case .between = $0 { false } else { true } }
        let held = harness.model.links[.between(MemberID(1), MemberID(0))]
        let new = try #require(harness.open(MemberID(2)))
        harness.model.send(.connect(session: session, timeout: 4000, lastZxid: 0), on: new)
        harness.deliverAll { $0 != .between(MemberID(1), MemberID(0)) }
        #expect(harness.session(of: new) == session)
        #expect(harness.model.links[.between(MemberID(1), MemberID(0))] == held)
        harness.deliverAll()
        // The server reports a moved session by closing the connection.
        #expect(harness.isClosed(old))
        #expect(harness.sendAndReceive(.exists("/a"), on: new).code == .noNode)
        #expect(harness.sendAndReceive(.create("/b"), on: new).isSuccess)
    }

    @Test func newLeaderKeepsCommittedChangesAndResetsSessionTimers() throws {
        let harness = ModelHarness(members: 3)
        let client = try #require(harness.connect(to: 1))
        let session = try #require(harness.session(of: client))
        #expect(harness.sendAndReceive(.create("/e", .ephemeral), on: client).isSuccess)
        harness.advance(3000)
        harness.model.crash(MemberID(0))
        harness.deliverAll()
        #expect(harness.isClosed(client))
        #expect(harness.elect(MemberID(2)))
        #expect(harness.leaders() == [MemberID(2)])
        let tracked = harness.model.members[MemberID(2)]?.leadership?.sessions.entries[session]
        #expect(tracked.map { $0.expiresAt - harness.model.now > 4000 } == true)
        let again = try #require(harness.connect(to: 1, session: session))
        #expect(harness.session(of: again) == session)
        #expect(harness.sendAndReceive(.exists("/e"), on: again).isSuccess)
        #expect(harness.sendAndReceive(.create("/f"), on: again).isSuccess)
        // Every zxid in a new epoch is larger than all earlier ones.
        let czxid = harness.model.members[MemberID(1)]?.tree.nodes[NodePath(unchecked: "/f")]?.czxid
        #expect(czxid.map { $0 >> 32 == 2 } == true)
        // The old leader rejoins as a follower.
        harness.model.restart(MemberID(0))
        #expect(harness.join(MemberID(0)))
        let third = try #require(harness.connect(to: 0))
        #expect(harness.sendAndReceive(.exists("/f"), on: third).isSuccess)
    }

    @Test func writeLoggedByMinorityCanBeLost() throws {
        let harness = ModelHarness(members: 3)
        let client = try #require(harness.connect(to: 0))
        harness.send(.create("/a"), on: client)
        harness.deliverAll { if case .between = $0 { false } else { true } }
        harness.model.crash(MemberID(0))
        harness.deliverAll()
        #expect(harness.isClosed(client))
        #expect(harness.elect(MemberID(1)))
        let other = try #require(harness.connect(to: 2))
        #expect(harness.sendAndReceive(.exists("/a"), on: other).code == .noNode)
    }

    @Test func writeLoggedByQuorumSurvivesWithoutAcknowledgement() throws {
        let harness = ModelHarness(members: 3)
        let client = try #require(harness.connect(to: 0))
        harness.send(.create("/a"), on: client)
        // The proposals arrive; the acknowledgements do not.
        harness.deliverAll { link in
            if case .between(let from, _) = link { from == MemberID(0) } else { true }
        }
        harness.model.crash(MemberID(0))
        #expect(harness.elect(MemberID(1)))
        let other = try #require(harness.connect(to: 2))
        #expect(harness.sendAndReceive(.exists("/a"), on: other).isSuccess)
    }

    @Test func memberOfALaterEpochDoesNotFollowADeposedLeader() throws {
        let harness = ModelHarness(members: 3)
        harness.model.isolate(MemberID(0))
        harness.model.stopServing(MemberID(1))
        harness.model.stopServing(MemberID(2))
        #expect(harness.elect(MemberID(1)))
        let client = try #require(harness.connect(to: 1))
        #expect(harness.sendAndReceive(.create("/a"), on: client).isSuccess)

        harness.model.stopServing(MemberID(1))
        harness.model.heal()
        #expect(harness.leaders() == [MemberID(0)])
        #expect(!harness.join(MemberID(2)))
        #expect(harness.elect(MemberID(2)))
        let other = try #require(harness.connect(to: 2))
        #expect(harness.sendAndReceive(.exists("/a"), on: other).isSuccess)
    }

    /// Otherwise, the first leader would commit its write, and the second could later discard it with a larger zxid.
    @Test func memberOfAnEarlierEpochLosesTheElectionDespiteALongerLog() throws {
        let harness = ModelHarness(members: 3)
        let client = try #require(harness.connect(to: 0))
        harness.send(.create("/a"), on: client)
        harness.deliverAll { if case .between = $0 { false } else { true } }
        harness.model.crash(MemberID(0))
        #expect(harness.elect(MemberID(1)))
        harness.model.crash(MemberID(1))

        harness.model.restart(MemberID(0))
        #expect(!harness.elect(MemberID(0)))
        #expect(harness.elect(MemberID(2)))
        let other = try #require(harness.connect(to: 0))
        #expect(harness.sendAndReceive(.exists("/a"), on: other).code == .noNode)
    }

    @Test func rejoiningMemberReceivesNoProposalOfItsPreviousConnection() throws {
        let harness = ModelHarness(members: 3)
        let client = try #require(harness.connect(to: 0))
        harness.model.partition(MemberID(0), MemberID(2))
        harness.model.stopServing(MemberID(2))
        #expect(harness.sendAndReceive(.create("/a"), on: client).isSuccess)

        harness.model.heal()
        #expect(harness.join(MemberID(2)))
        #expect(harness.model.links[.between(MemberID(0), MemberID(2))] == nil)
    }

    @Test func rejoiningMemberMustAcknowledgeAProposalAgain() throws {
        let harness = ModelHarness(members: 5)
        let client = try #require(harness.connect(to: 0))
        func exchangeMessages(with follower: MemberID) {
            harness.deliverAll { link in
                if case .between(let from, let to) = link { from == follower || to == follower } else { true }
            }
        }
        let create = harness.send(.create("/a"), on: client)
        exchangeMessages(with: MemberID(1))
        harness.model.stopServing(MemberID(1))
        #expect(harness.join(MemberID(1)))

        exchangeMessages(with: MemberID(2))
        #expect(harness.response(create, on: client) == nil)
        exchangeMessages(with: MemberID(1))
        #expect(harness.response(create, on: client).isSuccess)
    }

    @Test func memberRejectsClientWithNewerZxid() throws {
        let harness = ModelHarness(members: 1)
        let connection = try #require(harness.open(MemberID(0)))
        harness.model.send(.connect(session: 0, timeout: 4000, lastZxid: .max), on: connection)
        harness.deliverAll()
        #expect(harness.received[connection] == [.closed])
    }

    @Test func identicalInputsProduceEqualModels() throws {
        func run() throws -> EnsembleModel {
            let harness = ModelHarness(members: 3)
            for member in 0..<3 {
                let client = try #require(harness.connect(to: member))
                _ = harness.sendAndReceive(.create("/n", .ephemeralSequential), on: client)
                harness.advance(700, pinging: [client])
            }
            harness.model.isolate(MemberID(1))
            harness.advance(5000)
            return harness.model
        }
        let (one, other) = (try run(), try run())
        #expect(one == other)
        #expect(one.hashValue == other.hashValue)
    }
}
