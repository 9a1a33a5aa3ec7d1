import TestSupport
import Testing
import ZooKeeper
import ZooKeeperFaultKit
import ZooKeeperLocks
import ZooKeeperTestKit

/// Two requests race for each key on several clients, while their bodies fail in every way.
@Suite(.startsServers) struct FingerprintRaceTests {
    private struct Failure: Error {}

    private enum Fault: CaseIterable { case none, error, sharedError, expiredSession, closedClient, lostResponse }

    private let events = Recorder<(key: Int, request: String)>()
    private let mismatches = Counter()

    /// Repeats a request until it has a result or is rejected. Each caller's first body meets the fault.
    private func call(_ request: String, key: Int, fault: Fault, _ server: TestServer) async throws {
        var options = RunOnce.Options(failure: fault == .sharedError ? .share : .retry)
        options.fingerprint = request
        try await FaultProxy.with(to: server) { proxy in
            for attempt in 1... {
                let client = try await ZooKeeperClient.connect(.quiet(proxy.connectString))
                if fault == .lostResponse, attempt == 1 { _ = await proxy.dropReply(key % 4 + 1, to: .multi) }
                do {
                    let value = try await client.runOnce("/payments/\(key)", options: options).value { _ in
                        events.append((key, request))
                        switch attempt == 1 ? fault : .none {
                        case .none, .lostResponse: return Array(request.utf8)
                        case .expiredSession: try await server.expireSession(of: client)
                        case .closedClient: await client.close()
                        case .error, .sharedError: break
                        }
                        throw Failure()
                    }
                    #expect(value == Array(request.utf8))
                    events.append((key, request))
                    return await client.close()
                } catch is RunOnce.FingerprintMismatch {
                    mismatches.add()
                    return await client.close()
                } catch {
                    if case RunOnceError.failed = error { events.append((key, request)) }
                    await client.close()
                    try #require(attempt < 20, "\(error)")
                }
            }
        }
    }

    @Test func onlyOneOfTwoRequestsEverRunsOrGetsAnOutcome() async throws {
        let faults = Fault.allCases.flatMap { repeatElement($0, count: $0 == .lostResponse ? 4 : 1) }
        try await TestServer.withLongSessions { server, _ in
            for (key, fault) in faults.enumerated() {
                try await withThrowingDiscardingTaskGroup { group in
                    for request in ["a", "b", "a", "b"] {
                        group.addTask { try await call(request, key: key, fault: fault, server) }
                    }
                }
                #expect(Set(events.all.filter { $0.key == key }.map(\.request)).count == 1, "\(fault)")
            }
        }
        #expect(mismatches.value == 2 * faults.count)
    }
}
