import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks

/// Tests revocation requests sent to and received from other libraries.
extension InteropTests {
    @Test func curatorRevocableLockReceivesOurRevocationRequest() async throws {
        let run = try PairingRun(.alone(.curatorRevocable, number: 0))
        let result = try await run.run(contenders: 1, cycles: 1, hold: "-") { workerGroup, client in
            let lock = try DistributedLock(run.path, client: client)
            try await workerGroup.await("ready", of: [0])
            workerGroup.resume(0)
            try await workerGroup.await("holding", of: [0])
            let holder = try await lock.revoke(reason: "deploying")
            #expect(holder?.naming == .curator)
            workerGroup.resume(0)
            // The worker finishes only after it has received the revocation request.
            try await workerGroup.await("done", of: [0])
            return nil
        }
        #expect(result.leftBehind == [])
    }

    @Test func leaseReceivesRevocationRequestFromCurator() async throws {
        let run = try PairingRun(.alone(.curatorRevoker, number: 1))
        _ = try await run.run(contenders: 1, cycles: 1, hold: "-") { workerGroup, client in
            let lease = try await DistributedLock(run.path, client: client).acquire()
            let events = lease.events
            try await workerGroup.await("ready", of: [0])
            workerGroup.resume(0)
            #expect(await first(of: events) { $0 == .revocationRequested(RevocationRequest()) } != nil)
            try await workerGroup.await("done", of: [0])
            await lease.release()
            return nil
        }
    }

    /// No revocation request is written for a holder that would not receive it.
    @Test(arguments: zip([Worker.curatorMutex, .goLock, .kazooLock], [2, 3, 4]))
    func othersAreNotRevocable(_ worker: Worker, number: Int) async throws {
        let run = try PairingRun(.alone(worker, number: number))
        _ = try await run.run(contenders: 1, cycles: 1, hold: "-") { workerGroup, client in
            let lock = try DistributedLock(run.path, client: client)
            try await workerGroup.await("ready", of: [0])
            workerGroup.resume(0)
            try await workerGroup.await("holding", of: [0])
            let holder = try #require(try await client.queue(of: run.path).holder)
            let before = try await client.get(holder.node).stat
            let error = await #expect(throws: LockError.self) { try await lock.revoke() }
            if case .notRevocable? = error {} else { Issue.record("\(worker.title): \(error as Any)") }
            #expect(try await client.get(holder.node).stat == before)
            workerGroup.resume(0)
            try await workerGroup.await("done", of: [0])
            return nil
        }
    }
}
