import TestSupport
import Testing
import ZooKeeperTestKit

@testable import ZooKeeper
@testable import ZooKeeperLocks

@Suite(.lightweight) struct ResultStoreTests {
    private let ensemble = InterceptedEnsemble(deletesContainers: false)
    private let log = Recorder<String>()
    private var configuration: ZooKeeperClient.Configuration { MemoryEnsemble.testConfiguration.logging(to: log) }

    private func keys(_ client: ZooKeeperClient) async throws -> [String] {
        try await client.children("/paid").filter(SweepPosition.mayExpire).sorted()
    }

    private func storeResults(_ count: Int, _ client: ZooKeeperClient) async throws {
        try await withThrowingDiscardingTaskGroup { group in
            for key in 0..<count { group.addTask { try await client.runOnce("/paid/\(key)").run { _ in } } }
        }
    }

    private func expectQuietLog() async {
        await flushLog()
        #expect(log.all.filter { !$0.hasPrefix("info") } == [])
    }

    @Test func keyHasTheResultAtItsEscapedPath() async throws {
        try await ensemble.with { client, _ in
            let store = try client.resultStore("/paid", timeToLive: .seconds(3600))
            #expect(try await store.runOnce("a/b €").value { _ in [1] } == [1])
            #expect(try await client.runOnce(NodePath("/paid").appending(key: "a/b €")).value { _ in [2] } == [1])
            #expect(try store.runOnce("a").options.timeToLive == .seconds(3600))
            await expect(.invalidArgument) { try store.runOnce("") }
            await expect(.invalidArgument) { try client.resultStore("/", timeToLive: .seconds(1)) }
            await expect(.invalidArgument) { try client.resultStore("/paid", timeToLive: .zero) }
            try await client.resultStore("/kept", timeToLive: .seconds(Int64.max)).runOnce("a").run { _ in }
        }
    }

    @Test func expiredResultsAndLeftoversDisappearWithoutFurtherCalls() async throws {
        try await ensemble.with { crashing, _ in
            _ = try? await crashing.runOnce("/paid/crashed").run { _ in await crashing.close() }
        }
        try await ensemble.with(configuration) { client, _ in
            try await storeResults(100, client)
            try await client.runOnce("/paid/1").invalidate()
            try await client.resultStore("/paid", timeToLive: .milliseconds(200)).runOnce("own").run { _ in }
            try await waitUntil { try await client.children("/paid").isEmpty }
        }
        await expectQuietLog()
    }

    @Test func longStepDeletesWhatExpiresWhileItRuns() async throws {
        try await ensemble.with { client, interceptor in
            try await client.create("/paid")
            await waitForTimers(dueWithin: .milliseconds(600))
            interceptor.setRule {
                if case .children(let path, _) = $0, path.name == "paid" { .pause } else { .forward }
            }
            try await client.resultStore("/paid", timeToLive: .milliseconds(300)).runOnce("a").run { _ in }
            try await waitUntil { !interceptor.held.isEmpty }
            await waitForTimers(dueWithin: .milliseconds(400))
            let listings = Counter()
            interceptor.resume {
                if case .children(let path, _) = $0, path.name == "paid", listings.add() > 1 {
                    .pause
                } else {
                    .forward
                }
            }
            try await ensemble.with { observer, _ in try await waitUntil { try await keys(observer).isEmpty } }
            interceptor.resume()
        }
    }

    /// The client's share of the sweep would end 1.1 seconds after its call.
    @Test func clientRepeatsAStepThatWasBlockedForLongerThanItsShare() async throws {
        try await ensemble.with { client, _ in
            let removal = try await client.lock("/paid/%removal").acquire()
            try await client.resultStore("/paid", timeToLive: .milliseconds(100)).runOnce("a").run { _ in }
            await waitForTimers(dueWithin: .seconds(2))
            #expect(try await keys(client) == ["a"])
            await removal.release()
            try await waitUntil { try await keys(client).isEmpty }
        }
    }

    @Test func sweepKeepsValidAndRunningResultsAndAnApplicationsData() async throws {
        try await ensemble.with { client, _ in
            // This schedules the client's next step in half an hour.
            try await client.resultStore("/paid", timeToLive: .seconds(3600)).runOnce("of-another-store").run { _ in }
            let store = try client.resultStore("/paid", timeToLive: .milliseconds(100))
            try await store.runOnce("valid", options: .init(timeToLive: .seconds(3600))).run { _ in }
            try await client.create("/paid/empty")
            try await client.create("/paid/notes", data: [1])
            try await store.runOnce("running").run { _ in
                try await store.runOnce("expired").run { _ in }
                try await waitUntil { try await client.exists("/paid/expired") == nil }
                #expect(try await keys(client) == ["empty", "notes", "of-another-store", "running", "valid"])
            }
        }
    }

    @Test func sweepKeepsAResultThatIsRenewedAfterItsInspection() async throws {
        try await ensemble.with { sweeper, interceptor in
            let once = try sweeper.resultStore("/paid", timeToLive: .milliseconds(100)).runOnce("a")
            interceptor.setRule { $0.operations.contains(.delete(once.path, version: 0)) ? .pause : .forward }
            try await once.run { _ in }
            try await waitUntil { !interceptor.held.isEmpty }
            try await ensemble.with { client, _ in
                try await client.runOnce("/paid/a").invalidate()
                let renewed = try client.runOnce("/paid/a", options: .init(timeToLive: .seconds(3600)))
                #expect(try await renewed.value { _ in [2] } == [2])
                interceptor.resume()
                try await sweeper.sync()
                #expect(try await renewed.current() == [2])
            }
        }
    }

    enum End: CaseIterable { case close, shutDown, endOfWith }

    @Test(arguments: End.allCases) func clientsThatMakeOneCallEachDeleteABacklog(end: End) async throws {
        try await ensemble.with { observer, _ in
            try await storeResults(300, observer)
            let calls = Counter()
            try await waitUntil {
                try await ensemble.with(configuration) { client, _ in
                    let store = try client.resultStore("/paid", timeToLive: .milliseconds(100))
                    try await store.runOnce("call-\(calls.add())").run { _ in }
                    if end == .shutDown { await client.shutDown() }
                    if end == .endOfWith { await client.stopHoldersAndClose() }
                }
                return try await keys(observer).allSatisfy { $0.hasPrefix("call") }
            }
        }
        await expectQuietLog()
    }

    @Test func clientSendsTwoMoreReadsIfNoStepIsDue() async throws {
        try await ensemble.with { client, _ in try await storeResults(300, client) }
        let requests = Recorder<Request>()
        try await ensemble.with { client, interceptor in
            interceptor.setRule {
                requests.append($0)
                return .forward
            }
            let store = try client.resultStore("/paid", timeToLive: .seconds(86_400))
            for key in ["a", "b", "c"] { try await store.runOnce(key).run { _ in } }
            await client.shutDown()
        }
        let reads = requests.all.filter { !$0.isWrite && !$0.concernsResult }.compactMap(\.path?.string)
        #expect(reads.filter { $0.hasPrefix("/paid") && !$0.contains("/lock/") } == ["/paid", "/paid/%sweep"])
    }

    @Test func sweepWarnsAboutAResultThatItMayNotReadAndDeletesTheOthers() async throws {
        try await ensemble.with(configuration) { client, _ in
            try await storeResults(100, client)
            var acl = ACL.open
            acl.permissions.remove(.read)
            try await client.setACL([acl], of: NodePath("/paid/7/result"))
            try await client.resultStore("/paid", timeToLive: .milliseconds(100)).runOnce("own").run { _ in }
            try await waitUntil { try await keys(client) == ["7"] }
            try await waitUntil {
                log.all.contains { $0.hasPrefix("warning cannot delete expired") && $0.contains("/paid/7") }
            }
        }
    }
}
