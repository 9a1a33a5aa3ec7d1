import TestSupport
import Testing
import ZooKeeperTestKit
import _ZooKeeperMutex

@testable import ZooKeeper
@testable import ZooKeeperLocks

/// What a client with a backlog still sends when it shuts down or closes.
@Suite(.lightweight) struct BusyShutdownTests {
    enum Work: CaseIterable {
        case batch, result, job

        /// Does the work, and calls `body` at its end.
        func run(on client: ZooKeeperClient, _ body: @escaping @Sendable () throws -> Void) async throws {
            switch self {
            case .batch:
                try await client.batchClaim("/r").withBatch(of: ["a"], upTo: 1, timeout: .seconds(600)) { _ in
                    try body()
                }
            case .result:
                _ = try await client.runOnce("/r").value { _ in
                    try body(); return [1]
                }
            case .job:
                let options = ScheduledJob.Options(makesUpMissedPeriod: true, clock: ManualJobClock(now: january(5, 3)))
                try await client.schedule("/r", on: JobFixture.nightly, options: options).run { _, _ in try body() }
            }
        }

        /// Other writes, such as that of an ACL's anchor, can wait in the backlog before the body has ended.
        func isRecord(_ operation: Transaction.Operation) -> Bool {
            switch (self, operation) {
            case (.batch, .delete(let path, _)): path.string == "/r/attempts/a"
            case (.result, .set(let path, _, _)), (.result, .create(let path, _, _, _)): path.string == "/r/result"
            case (.job, .set(let path, _, _)): path.string == "/r/schedule"
            default: false
            }
        }

        func isRecorded(_ client: ZooKeeperClient) async throws -> Bool {
            switch self {
            case .batch:
                try await client.batchClaim("/r").withBatch(of: ["a"], upTo: 1) { $0.items.map(\.attempt) == [1] }
            case .result: try await client.runOnce("/r").current() == [1]
            case .job: try await client.lastRun(ofJobAt: "/r")?.outcome == .succeeded
            }
        }
    }

    private func hasParkedRecord(of work: Work, in client: ZooKeeperClient) -> Bool {
        client.currentSession?.core.withLock { core in
            core.parked.contains { $0.request.operations.contains(where: work.isRecord) }
        } ?? false
    }

    /// The link carries nothing, so a shutdown that waited for the backlog would not end.
    @Test(arguments: [false, true]) func standbyDoesNotWaitForTheBacklog(isGraceful: Bool) async throws {
        let ensemble = InterceptedEnsemble()
        let lines = Recorder<String>()
        try await ensemble.with { other, _ in
            let holder = try await other.lock("/leader").acquire()
            try await ensemble.with(MemoryEnsemble.testConfiguration.logging(to: lines)) { client, requests in
                let standby = Task { try await client.election("/leader").withLeadership { _ in } }
                try await waitForChildren(of: holder.path, other, count: 2)
                _ = try OverloadedLink(of: client, requests)
                Task { await isGraceful ? client.shutDown() : client.stopHoldersAndClose() }
                try await waitUntil(within: .seconds(60)) { client.state == .closed }
                _ = await standby.result
            }
            await holder.release()
        }
        await flushLog()
        #expect(!lines.all.contains { $0.contains("has not stopped") })
    }

    /// The record waits for about four seconds, which is longer than a shutdown waits for any other cleanup.
    @Test(arguments: Work.allCases, [false, true])
    func shutdownWaitsForTheRecordOfFinishedWork(_ work: Work, isGraceful: Bool) async throws {
        let ensemble = InterceptedEnsemble()
        try await ensemble.with(OverloadedLink.configuration) { client, requests in
            let link = Promise<OverloadedLink>()
            let worker = Task {
                try await work.run(on: client) {
                    let overloaded = try OverloadedLink(of: client, requests)
                    overloaded.fill(upTo: 600)
                    link.resolve(overloaded)
                }
            }
            try await waitUntil { hasParkedRecord(of: work, in: client) }
            await link.value().run { await isGraceful ? client.shutDown() : client.stopHoldersAndClose() }
            _ = await worker.result
        }
        try await ensemble.with { client, _ in
            let isRecorded = try await work.isRecorded(client)
            #expect(isRecorded)
        }
    }

    /// The claims reach the server only after their call has been cancelled.
    @Test func shutdownWaitsUntilUnusedClaimsAreReleased() async throws {
        let ensemble = InterceptedEnsemble()
        try await ensemble.with { other, _ in
            // The first claim creates the paths.
            try await other.batchClaim("/r").withBatch(of: ["a"], upTo: 1) { _ in }
            try await ensemble.with { client, requests in
                requests.setRule { $0.changesZnodes ? .pause : .forward }
                let call = Task { try await client.batchClaim("/r").withBatch(of: ["a"], upTo: 1) { _ in } }
                try await waitUntil { requests.held.contains(where: \.changesZnodes) }
                let link = try OverloadedLink(of: client, requests)
                link.fill(upTo: 900)
                call.cancel()
                try await link.run {
                    _ = await call.result
                    try await waitUntil { hasParkedRecord(of: .batch, in: client) }
                    await client.shutDown()
                }
            }
            let attempts = try await other.batchClaim("/r").withBatch(of: ["a"], upTo: 1) { $0.items.map(\.attempt) }
            #expect(attempts == [1])
        }
    }

    /// The server keeps responding, but the call's read never leaves the backlog.
    @Test func callThatHoldsNothingDoesNotOutwaitAShutdown() async throws {
        try await InterceptedEnsemble().with(OverloadedLink.configuration) { client, requests in
            let session = try #require(client.currentSession)
            let (standby, _) = session.observe(delaysShutdown: true) { _ in }
            defer { session.removeObserver(standby) }
            let link = try OverloadedLink(of: client, requests)
            link.fill(upTo: 30_000)
            let hasEndedAtShutdown = Promise<Bool>()
            Task {
                do {
                    try await client.runOnce("/r").run { _ in }
                    hasEndedAtShutdown.resolve(false)
                } catch {
                    hasEndedAtShutdown.resolve((error as? LockError)?.category == .shuttingDown)
                }
            }
            try await link.run {
                client.shutdownStage.withLock { $0 = .draining }
                _ = session.beginShutdown(.draining)
                try await waitUntil(within: .seconds(60)) { hasEndedAtShutdown.current != nil }
                #expect(await hasEndedAtShutdown.value())
                await client.close()
            }
        }
    }
}
