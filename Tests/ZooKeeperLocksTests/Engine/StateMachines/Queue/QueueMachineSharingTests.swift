import Testing
import ZooKeeper

@testable import ZooKeeperLocks

/// Tests semaphores and read-write locks, in which several contenders hold the lock at the same time.
@Suite struct QueueMachineSharingTests {
    private let noNode = RequestFailure(.noNode)

    private func name(_ number: Int, _ claim: Claim, isOwn: Bool = false) -> String {
        let uuid = isOwn ? Harness.uuid : "00000000-0000-0000-0000-000000000000"
        return ContenderName.prefix(uuid: uuid, claim: claim) + "000000000\(number)"
    }

    /// Returns a contender with sequence number 5 that has entered behind `names`. For a semaphore, it has also read
    /// the parent.
    private func entered(_ policy: QueuePolicy, behind names: [String], followedBy: [String] = []) -> Harness {
        var harness = Harness()
        harness.machine = QueueMachine(onlyIfAvailable: false, policy: policy)
        harness.enter()
        let own = name(5, policy.claim, isOwn: true)
        harness.create(.success(.init(name: own, czxid: 1005)))
        if let permits = policy.permits {
            let step = harness.machine.step
            harness.send(.parentRead(step: step, .success(.ours(lastHead: nil, permits: permits))))
        }
        harness.list(.success(names + [own] + followedBy))
        return harness
    }

    // MARK: Permits

    private let single = Claim.permits(1)
    private let policy = QueuePolicy.permits(1, of: 2)

    @Test func listingOfAnotherWaiterGrantsOnlyPermitsThatAreFree() {
        let (holder, own) = (name(1, .permits(2)), name(5, single, isOwn: true))
        var harness = entered(policy, behind: [holder])
        harness.send(.listingShared(QueueListing([holder, own])))
        #expect(!harness.isGranted)
        harness.send(.listingShared(QueueListing([own])))
        #expect(harness.isGranted)
    }

    @Test func permitCountMismatchFailsAcquire() {
        var harness = Harness()
        harness.machine = QueueMachine(onlyIfAvailable: false, policy: policy)
        #expect(
            harness.enter().map { $0 } == [
                .create(prefix: "_c_\(Harness.uuid)-permits-1-"), .readParent(step: 1), .list(step: 1),
            ])
        let own = name(5, single, isOwn: true)
        harness.create(.success(.init(name: own, czxid: 1005)))
        harness.send(.parentRead(step: 1, .success(.ours(lastHead: nil, permits: 3))))
        #expect(harness.list(.success([own])) == [.delete(own)])
        harness.send(.deleted(name: own, .success(())))
        #expect(harness.exitReasons == [.permitCountMismatch(found: 3)])
        #expect(!harness.isGranted)
    }

    /// The entry's own read can be sent after a reconnect, to a server that has not applied a change of the total yet.
    @Test func permitCountIsReadAgainAfterALostCreateResponse() {
        var harness = Harness()
        harness.machine = QueueMachine(onlyIfAvailable: false, policy: policy)
        harness.enter()
        harness.create(.failure(Harness.unknown))
        harness.send(.parentRead(step: 1, .success(.ours(lastHead: nil, permits: 2))))
        #expect(harness.list(.success([])) == [.flush(step: 2), .readParent(step: 2), .list(step: 2)])
        let own = name(5, single, isOwn: true)
        harness.send(.flushed(step: 2, .success(())))
        if harness.actions.contains(.readParent(step: 2)) {
            harness.send(.parentRead(step: 2, .success(.ours(lastHead: nil, permits: 1))))
        }
        harness.list(.success([name(4, single), own]))
        #expect(harness.send(.nodeRead(step: 3, .success((1005, true)))) == [.delete(own)])
        #expect(!harness.isGranted)
    }

    @Test func firstWaiterSetsChildWatch() {
        let holders = [name(1, single), name(2, single)]
        var harness = entered(policy, behind: holders)
        #expect(harness.actions.last == .listAndWatch(step: 2))
        let own = name(5, single, isOwn: true)
        #expect(
            harness.list(.success(holders + [own])).contains {
                if case .send(.listAndWatch) = $0 { true } else { false }
            }
                == false)
        // The event does not say what changed, so the queue is listed, without a watch that could be left behind.
        #expect(harness.send(.changed(QueueMachine.allChildren, .childrenChanged)) == [.list(step: 3)])
        harness.list(.success([holders[0], own]))
        #expect(harness.isGranted)
    }

    /// The watches that replace a child watch are removed as soon as a listing shows free permits, but the waiter may
    /// still have to rejoin.
    @Test func waiterThatFindsFreePermitsNoLongerReliesOnItsChildWatch() {
        let holders = [name(1, single), name(2, single)]
        let own = name(5, single, isOwn: true)
        var harness = entered(policy, behind: holders)
        harness.send(.listed(step: harness.machine.step, .success(QueueListing([own]))), leaseIsValid: false)
        #expect(harness.actions.contains(.verify(.init(name: own, czxid: 1005), step: harness.machine.step)))
        #expect(harness.machine.watches[QueueMachine.allChildren] == nil)
    }

    @Test func laterWaiterWatchesItsPredecessor() {
        let ahead = [name(1, single), name(2, single), name(3, single)]
        let own = name(5, single, isOwn: true)
        var harness = entered(policy, behind: ahead)
        #expect(harness.actions.suffix(2) == [.watch(ahead[2]), .watch(own)])
        // No event reports changes from before the watch was set.
        #expect(harness.send(.watched(ahead[2], .success(()))) == [.list(step: 2)])
        harness.list(.success(ahead + [own]))
        // The predecessor touches its znode because it has been granted its permit.
        #expect(harness.send(.changed(ahead[2], .dataChanged)) == [.checkTouch(own), .list(step: 3)])
        let actions = harness.list(.success([ahead[1], ahead[2], own]))
        #expect(actions.last == .listAndWatch(step: 4))
    }

    @Test func grantTouchesNodeOnlyIfThereAreFollowers() {
        let own = name(5, single, isOwn: true)
        #expect(!entered(policy, behind: []).actions.contains(.touch(own)))
        var harness = entered(policy, behind: [], followedBy: [name(6, single)])
        #expect(harness.isGranted)
        #expect(harness.actions.last == .touch(own))
        // The touch is retried until it is acknowledged.
        let pause = harness.send(.touched(own, .failure(Harness.unknown)))
        #expect(pause == [.pause(.backOff(attempt: 1), step: 1)])
        harness.send(.suspended)
        #expect(harness.send(.connected) == [.touch(own)])
        #expect(harness.send(.touched(own, .success(()))) == [.watch(own)])
    }

    @Test(arguments: [false, true]) func grantedWaiterTouchesEligibleFollowersUnlessItWasTouched(wasTouched: Bool) {
        let (ahead, own) = ([name(1, .permits(6)), name(2, single)], name(5, single, isOwn: true))
        let followers = [name(6, .permits(2)), name(7, single), name(8, .permits(2)), name(9, single)]
        var harness = entered(.permits(1, of: 6), behind: ahead)
        harness.send(.watched(ahead[1], .success(())))
        harness.list(.success(ahead + [own]))
        harness.send(.changed(ahead[1], .dataChanged))
        if wasTouched { harness.send(.foundTouched(own)) }
        let actions = harness.list(.success([ahead[1], own] + followers))
        #expect(harness.isGranted)
        // The last follower would fit, but must not overtake the one before it.
        #expect(
            actions.dropFirst(2)
                == (wasTouched ? [] : [.touchFollowers(Array(followers[..<2])), .touch(own)]))
    }

    @Test func waiterThatIsGrantedAfterAReconnectTouchesOnlyItsOwnNode() {
        let (ahead, own) = ([name(1, .permits(6)), name(2, single)], name(5, single, isOwn: true))
        var harness = entered(.permits(1, of: 6), behind: ahead)
        harness.send(.suspended)
        harness.send(.connected)
        #expect(harness.list(.success([ahead[1], own, name(6, single)])).dropFirst(2) == [.touch(own)])
    }

    @Test func unauthorizedTouchIsReported() {
        let own = name(5, single, isOwn: true)
        var harness = entered(policy, behind: [], followedBy: [name(6, single)])
        let denied = RequestFailure(.notAuthorized)
        #expect(
            harness.send(.touched(own, .failure(denied))) == [.reportTouchFailure(own, denied), .watch(own)])
    }

    // MARK: Readers

    @Test func readerIsGrantedWhenOnlyWriterLeaves() {
        let writer = name(1, .write)
        var harness = entered(.read, behind: [writer, name(2, .read)])
        harness.send(.watched(writer, .success(())))
        harness.send(.watched(name(5, .read, isOwn: true), .success(())))
        #expect(harness.send(.changed(writer, .deleted)).contains { if case .grant = $0 { true } else { false } })
    }

    @Test func writerListsQueueWhenPrecedingWriterIsDeleted() {
        let writer = name(1, .write)
        var harness = entered(.write, behind: [writer])
        harness.send(.watched(writer, .success(())))
        harness.send(.watched(name(5, .write, isOwn: true), .success(())))
        #expect(harness.send(.changed(writer, .deleted)) == [.readParent(step: 2), .list(step: 2)])
        // The writer has downgraded to a reader.
        let actions = harness.list(.success([name(1, .read), name(5, .write, isOwn: true)]))
        #expect(!harness.isGranted)
        #expect(actions.contains(.watch(name(1, .read))))
    }

    @Test func writerIsGrantedWithoutAListingOnceAllReadersAndTheRecordedWriterHaveLeft() {
        let writer = name(1, .write)
        let readers = [name(2, .read), name(3, .read), name(4, .read)]
        let own = name(5, .write, isOwn: true)
        var harness = entered(.write, behind: [writer] + readers)
        for node in [writer, own] + readers { harness.send(.watched(node, .success(()))) }
        #expect(harness.send(.changed(writer, .deleted)) == [.readParent(step: 1)])
        #expect(harness.send(.parentRead(step: 1, .success(.ours(lastHead: ContenderName(writer))), version: 7)) == [])
        for reader in [readers[2], readers[0]] { #expect(harness.send(.changed(reader, .deleted)) == []) }
        #expect(!harness.isGranted)
        harness.send(.changed(readers[1], .deleted))
        #expect(harness.isGranted)
        #expect(harness.send(.release) == [.delete(own, recordingAt: 7)])
    }

    /// An earlier record leaves open whether the writer has downgraded.
    @Test(arguments: [false, true]) func writerListsQueueUnlessThePrecedingWriterIsRecorded(isRecorded: Bool) {
        let writers = [name(1, .write), name(2, .write)]
        var harness = entered(.write, behind: writers)
        for node in [writers[1], name(5, .write, isOwn: true)] { harness.send(.watched(node, .success(()))) }
        #expect(harness.send(.changed(writers[1], .deleted)) == [.readParent(step: 1)])
        let record = ParentData.ours(lastHead: ContenderName(writers[isRecorded ? 1 : 0]))
        let actions = harness.send(.parentRead(step: 1, .success(record), version: 7))
        #expect(harness.isGranted == isRecorded)
        #expect(actions.contains(.list(step: 2)) != isRecorded)
    }

    @Test func readerReleaseRecordsNoLastHead() {
        var harness = entered(.read, behind: [name(1, .read)])
        #expect(harness.isGranted)
        #expect(harness.send(.release) == [.delete(name(5, .read, isOwn: true))])
    }

    /// The fast path would otherwise conclude from this reader's release that the queue is empty.
    @Test func readerBehindAnotherReaderIsNotFirst() {
        #expect(entered(.read, behind: [name(1, .read)]).machine.firstNode == nil)
        #expect(entered(.read, behind: []).machine.firstNode != nil)
    }

    // MARK: Downgrade

    private var writer: String { name(5, .write, isOwn: true) }
    private var reader: String { name(5, .read, isOwn: true) }

    @Test(arguments: [false, true]) func writerIsRecordedAsLastHeadOnlyWithoutADowngrade(downgrades: Bool) {
        var harness = entered(.write, behind: [name(4, .exclusive)])
        harness.send(.watched(writer, .success(())))
        harness.send(.parentRead(step: 1, .success(.ours(lastHead: nil)), version: 6))
        harness.send(.watched(name(4, .exclusive), .success(())))
        harness.send(.changed(name(4, .exclusive), .deleted))
        if downgrades {
            harness.send(.downgrade)
            harness.send(.replaced(reader, .success(())))
        }
        #expect(harness.send(.release).last == (downgrades ? .delete(reader) : .delete(writer, recordingAt: 6)))
    }

    @Test func downgradeReplacesWriterNodeWithReaderNode() {
        var harness = entered(.write, behind: [])
        harness.send(.watched(writer, .success(())))
        #expect(harness.send(.downgrade) == [.replace(writer, with: reader)])
        // The deletion of the writer's znode does not lose the lock.
        #expect(harness.send(.changed(writer, .deleted)) == [])
        #expect(harness.send(.nodeMissing(writer)) == [])
        let own = QueueMachine.OwnNode(name: reader, czxid: 1005)
        #expect(
            harness.send(.replaced(reader, .success(()))) == [
                .notifyDowngrade(.success(own)), .watch(reader),
            ])
        #expect(harness.machine.heartbeatNode == .init(own: own, isHeld: true))
        // This result comes from a heartbeat that was sent before the downgrade's response arrived.
        #expect(harness.send(.nodeMissing(writer)) == [])
        #expect(harness.send(.nodeMissing(reader)) == [.lose(.nodeDeleted), .discard(reader)])
    }

    @Test func downgradeIsRetriedAfterLostResponse() {
        var harness = entered(.write, behind: [])
        harness.send(.downgrade)
        harness.send(.suspended)
        harness.send(.replaced(reader, .failure(Harness.unknown)))
        let actions = harness.send(.connected)
        #expect(actions.contains(.replace(writer, with: reader)))
        // The first attempt had succeeded.
        harness.send(.replaced(reader, .failure(RequestFailure(.nodeExists))))
        #expect(harness.actions.contains(.notifyDowngrade(.success(.init(name: reader, czxid: 1005)))))
    }

    /// The session stops checking a znode once it finds it missing, and it reports the end of its lease only for the
    /// znodes that it checks.
    @Test func heartbeatChecksReaderNodeOnceWriterNodeIsMissing() {
        var harness = entered(.write, behind: [])
        harness.send(.downgrade)
        harness.send(.replaced(reader, .failure(Harness.unknown)))
        #expect(harness.send(.nodeMissing(writer)) == [])
        #expect(harness.machine.heartbeatNode == .init(own: .init(name: reader, czxid: 1005), isHeld: true))
        // Neither znode exists, so another client must have deleted one.
        #expect(harness.send(.nodeMissing(reader)) == [.lose(.nodeDeleted), .notifyDowngrade(.failure(noNode))])
        harness.send(.release)
        // Each znode is discarded after its first delete has failed.
        for name in [writer, reader, writer, reader] { harness.send(.deleted(name: name, .failure(noNode))) }
        #expect(harness.isEnded)
    }

    /// No response arrives while the client is disconnected, and the caller must not keep waiting after its lease has
    /// ended.
    @Test func downgradeFailsWhenLeaseExpires() {
        var harness = entered(.write, behind: [])
        harness.send(.downgrade)
        harness.send(.suspended)
        #expect(
            harness.send(.leaseEnded(.leaseExpired)) == [.lose(.leaseExpired), .notifyDowngrade(.failure(noNode))])
        // The downgrade may have been executed, so both znodes must be deleted.
        let actions = harness.send(.release)
        #expect(
            actions.contains(.delete(writer)) && actions.contains(.delete(reader)))
    }

    @Test func downgradeFailsWhenSessionExpires() {
        var harness = entered(.write, behind: [])
        harness.send(.downgrade)
        #expect(
            harness.send(.sessionEnded(.sessionExpired)) == [
                .lose(.sessionExpired), .notifyDowngrade(.failure(RequestFailure(.sessionExpired))), .end,
            ])
    }

    @Test func aReleaseDuringADowngradeLeavesNeitherNode() {
        var harness = entered(.write, behind: [])
        harness.send(.downgrade)
        let actions = harness.send(.release)
        #expect(actions.contains(.delete(writer)))
        #expect(actions.contains(.delete(reader)))
        #expect(actions.contains(.notifyDowngrade(.failure(RequestFailure(.noNode)))))
        #expect(harness.send(.deleted(name: reader, .failure(noNode))) == [.discard(reader)])
        harness.send(.deleted(name: reader, .failure(noNode)))
        #expect(!harness.isEnded)
        harness.send(.deleted(name: writer, .success(())))
        #expect(harness.isEnded)
    }

    @Test func rejectedDowngradeKeepsWriteLock() {
        var harness = entered(.write, behind: [])
        harness.send(.downgrade)
        let denied = RequestFailure(.notAuthorized)
        let actions = harness.send(.replaced(reader, .failure(denied)))
        #expect(actions.first == .notifyDowngrade(.failure(denied)))
        #expect(harness.machine.policy == .write)
        // The writer's znode may have been deleted, so it is watched again.
        #expect(actions.last == .watch(writer))
        #expect(harness.send(.watched(writer, .failure(noNode))) == [.lose(.nodeDeleted), .discard(writer)])
    }

    @Test func orphanIsReportedWithThePrefixOfItsPolicy() {
        var harness = Harness()
        let denied = RequestFailure(.notAuthorized)
        harness.machine = QueueMachine(onlyIfAvailable: false, policy: policy)
        harness.enter()
        harness.create(.failure(Harness.unknown))
        harness.send(.parentRead(step: 1, .success(.ours(lastHead: nil, permits: 2))))
        harness.list(.success([]))
        harness.send(.flushed(step: 2, .success(())))
        harness.send(.parentRead(step: 2, .success(.ours(lastHead: nil, permits: 2))))
        let actions = harness.list(.failure(denied))
        #expect(actions.contains(.reportOrphan(policy.prefix(uuid: Harness.uuid), denied)), "\(actions)")
    }
}
