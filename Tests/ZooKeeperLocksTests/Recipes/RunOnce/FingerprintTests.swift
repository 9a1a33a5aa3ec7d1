import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit
import _ZooKeeperMutex

@testable import ZooKeeperLocks

@Suite(.lightweight) struct FingerprintTests {
    private struct Failure: Error {}

    private let ensemble = MemoryEnsemble()
    private let path = NodePath(unchecked: "/payments/1")

    private func with(_ body: (ZooKeeperClient) async throws -> Void) async throws {
        try await ensemble.with { try await body($0) }
    }

    private func once(_ client: ZooKeeperClient, _ fingerprint: String?, _ options: RunOnce.Options = .init()) throws
        -> RunOnce
    {
        var options = options
        options.fingerprint = fingerprint
        return try client.runOnce(path, options: options)
    }

    private func expectMismatch(_ once: RunOnce, sourceLocation: SourceLocation = #_sourceLocation) async {
        await #expect(throws: RunOnce.FingerprintMismatch(path: path), sourceLocation: sourceLocation) {
            try await once.run { _ in Issue.record("the body ran", sourceLocation: sourceLocation) }
        }
    }

    enum End: CaseIterable { case result, error, sharedError, expiredSession }

    /// Lets a call with the fingerprint "a" run its body.
    private func start(until end: End, _ options: RunOnce.Options = .init()) async throws {
        var options = options
        if end == .sharedError { options.failure = .share }
        try await with { client in
            let value = try? await once(client, "a", options).value { _ in
                if end == .expiredSession { try await ensemble.expireSession(of: client) }
                guard end == .result else { throw Failure() }
                return [1]
            }
            #expect((value != nil) == (end == .result))
        }
    }

    @Test(arguments: End.allCases) func firstRequestKeepsItsKey(end: End) async throws {
        try await start(until: end)
        try await with { client in
            await expectMismatch(try once(client, "b"))
            await expect(.invalidArgument) { try await once(client, "b").current() }
            #expect(try await once(client, "a").value { _ in [2] } == [end == .result ? 1 : 2])
            await expectMismatch(try once(client, "b"))
            #expect(try await once(client, nil).current() == [end == .result ? 1 : 2])
        }
    }

    enum Freeing: CaseIterable { case invalidation, removal, timeToLive }

    @Test(arguments: End.allCases, Freeing.allCases) func keyCanBeFreed(end: End, by freeing: Freeing) async throws {
        let options = RunOnce.Options(timeToLive: freeing == .timeToLive ? .seconds(3600) : nil)
        try await start(until: end, options)
        try await with { client in
            await expectMismatch(try once(client, "b", options))
            #expect(try await client.removeRunOnceResults(under: "/payments", olderThan: .seconds(3600)) == 0)
        }
        await ensemble.moveClock(by: .seconds(3601))
        try await with { client in
            if freeing == .invalidation { try await once(client, "b").invalidate() }
            if freeing == .removal {
                #expect(try await client.removeRunOnceResults(under: "/payments", olderThan: .seconds(3600)) == 1)
            }
            #expect(try await once(client, "b", options).value { _ in [2] } == [2])
            await expectMismatch(try once(client, "a", options))
        }
    }

    @Test func mismatchDoesNotWaitForTheLock() async throws {
        try await with { client in
            try await once(client, "a").run { _ in try await with { await expectMismatch(try once($0, "b")) } }
        }
    }

    /// All calls find no record, and wait behind a lock that the test holds.
    @Test(arguments: [false, true], [false, true])
    func waitersReceiveOnlyTheOutcomeOfTheirOwnRequest(sharesClient: Bool, fails: Bool) async throws {
        try await with { client in
            let blocker = try await client.lock(path.appending("lock")).acquire()
            let other = sharesClient ? client : try await ensemble.connect()
            let (runs, mismatches) = (Recorder<String>(), Recorder<String>())
            try await withThrowingDiscardingTaskGroup { group in
                for (index, name) in Array(repeating: ["a", "b"], count: 20).joined().enumerated() {
                    let once = try once(index % 4 < 2 ? client : other, name, .init(failure: .share))
                    group.addTask {
                        do {
                            let value = try await once.value { _ in
                                runs.append(name)
                                if fails { throw Failure() }
                                return Array(name.utf8)
                            }
                            #expect(value == Array(name.utf8))
                        } catch is RunOnce.FingerprintMismatch {
                            mismatches.append(name)
                        } catch  where fails {}
                    }
                }
                try await waitForChildren(of: blocker.path, client) { $0 > 1 }
                await blocker.release()
            }
            #expect(Set(runs.all).count == 1 && (fails || runs.all.count == 1))
            #expect(mismatches.all == Array(repeating: runs.all.first == "a" ? "b" : "a", count: 20))
            await other.close()
        }
    }

    @Test func resultThatWasInvalidatedDuringItsBodyReachesNoOtherRequest() async throws {
        let record = RunOnceRecord(.superseded([1], basis: 5), run: "1", owner: nil, fingerprint: [1])
        let snapshot = RunOnceSnapshot(record, Stat())
        for (fingerprint, decision) in [([1], .value([1])), ([2], .compute)] as [([UInt8], RunOnceEvaluator.Decision)] {
            let evaluator = RunOnceEvaluator(baseline: 0, fingerprint: fingerprint)
            let call = RunOnce.Call(evaluator: evaluator, group: .init(), start: .now - .seconds(1))
            call.group.latest.withLock { $0 = ([1], .now, [1]) }
            #expect(evaluator.decision(for: snapshot, isExpired: false) == decision)
            #expect(call.decision(for: .missing) == (decision == .compute ? nil : decision))
        }
        try await with { client in
            try await once(client, "a").run { _ in try await once(client, "a").invalidate() }
            #expect(try await once(client, "b").value { _ in [2] } == [2])
        }
    }

    @Test func callsAndResultsWithoutAFingerprintAreNotCompared() async throws {
        try await start(until: .error)
        try await with { client in
            let value = try await once(client, nil).value { _ in [2] }
            #expect(value == [2])
            #expect(try await once(client, "b").value { _ in [3] } == [2])
            #expect(
                try await !String(decoding: client.get("/payments/1/result").data, as: UTF8.self).contains("finger"))
        }
    }

    @Test(arguments: [
        ("\u{e9}", "e\u{301}"), ("", "\0"), ("\u{feff}a", "a"), (String(repeating: "\n", count: 1024), ""),
    ])
    func bytesAreCompared(first: String, second: String) async throws {
        try await with { client in
            try await once(client, first).run { _ in }
            await expectMismatch(try once(client, second))
            #expect(try await once(client, first).current() == [])
        }
    }

    @Test func errorsAreInvalidUseAndOmitTheFingerprint() async throws {
        try await with { client in
            try await once(client, "secret 1").run { _ in }
            for fingerprint in ["secret 2", "secret" + String(repeating: "\u{e9}", count: 510)] {
                do {
                    try await once(client, fingerprint).run { _ in }
                    Issue.record("the call succeeded")
                } catch {
                    #expect(LockError.Category(error) == .invalidUse && !String(reflecting: error).contains("secret"))
                }
            }
        }
    }

    @Test func fingerprintCostsNoFurtherRequest() async throws {
        try await InterceptedEnsemble().with { client, interceptor in
            try await client.ensureExists(once(client, "a").path.parent ?? .root)
            let requests = Recorder<String>()
            interceptor.setRule { request in
                if case .get(let path, _) = request, path.name == "result" { requests.append("get") }
                if request.operations.contains(where: { "\($0)".contains("/result") }) { requests.append("write") }
                return .forward
            }
            for _ in 0..<2 { try await once(client, "a").run { _ in requests.append("body") } }
            #expect(requests.all == ["get", "write", "body", "write", "get"])
        }
    }

    @Test func endlessInvalidationsEndTheCallAtItsTimeout() async throws {
        try await InterceptedEnsemble().with { client, interceptor in
            interceptor.setRule {
                $0.operations.contains { "\($0)".contains("/result") } ? .reject(.badVersion) : .forward
            }
            let error = await #expect(throws: LockError.self) {
                try await within(.seconds(30)) {
                    try await once(client, "a").run(timeout: .milliseconds(300)) { _ in Issue.record("the body ran") }
                }
            }
            #expect(error?.isTimeout == true && error?.description.contains("invalidated") == true)
        }
    }

    @Test func bodyDoesNotStartUnlessTheFingerprintIsStored() async throws {
        try await InterceptedEnsemble().with { client, interceptor in
            for (code, category) in [(.notAuthorized, .misconfigured), (.throttled, .unavailable)]
                as [(ZooKeeperError.Code, LockError.Category)]
            {
                interceptor.setRule {
                    $0.operations.contains { "\($0)".contains("/result") } ? .reject(code) : .forward
                }
                let error = await #expect(throws: LockError.self) {
                    try await once(client, "a").run(timeout: code.isBusy ? .seconds(1) : nil) { _ in
                        Issue.record("the body ran")
                    }
                }
                #expect(error?.category == category || code.isBusy && error?.isTimeout == true)
            }
        }
    }
}
