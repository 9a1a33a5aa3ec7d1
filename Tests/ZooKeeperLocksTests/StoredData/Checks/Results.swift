import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks

extension RestoredFixture {
    private static let computed = Array("computed again".utf8)

    func checkValues() async throws {
        let bytes = try await result("/results/bytes")
        #expect(try await bytes.current() == Array("two\nlines".utf8))
        #expect(try await bytes.value { _ in Self.computed } == Array("two\nlines".utf8))
        #expect(try await result("/results/json").value(as: [String: Int].self) { _ in [:] } == ["total": 42])
    }

    func checkInvalidation() async throws { try await expectNoValue(result("/results/invalidated")) }

    func checkSharedFailure() async throws {
        let once = try await result("/results/failed")
        let owner = try znode("/results/failed/result").written(Written.ResultHeader.self).owner.value
        await #expect(throws: RunOnceError.failed(once.path, description: "out of stock", by: owner)) {
            try await valueOfEarlierCaller(once)
        }
        try await expectNoValue(once)
    }

    func checkSupersededResult() async throws {
        let once = try await result("/results/superseded")
        #expect(try await valueOfEarlierCaller(once) == Array("superseded".utf8))
        try await expectNoValue(once)
    }

    func checkFingerprints() async throws {
        for path in ["/results/paid", "/results/started"] {
            let other = try await result(path, fingerprint: "pay 43 €")
            await #expect(throws: RunOnce.FingerprintMismatch.self) { try await other.value { _ in Self.computed } }
        }
        #expect(try await result("/results/paid", fingerprint: "pay 42 €").current() == Array("receipt".utf8))
        try await expectNoValue(result("/results/started", fingerprint: "pay 42 €"))
    }

    func checkUnstoredResult() async throws {
        try znode("/results")
        try znode("/results/unstored")
        let once = try await result("/results/unstored", fingerprint: "pay 42 €")
        let error = await #expect(throws: RunOnce.ResultNotStored.self) { try await once.value { _ in Self.computed } }
        #expect(error?.owner?.label == "till")
        let other = try await result("/results/unstored", fingerprint: "pay 43 €")
        await #expect(throws: RunOnce.FingerprintMismatch.self) { try await other.value { _ in Self.computed } }
        try await once.invalidate()
        try await expectNoValue(once)
    }

    func checkStartRecord() async throws {
        try znode("/results/crashed")
        let once = try await result("/results/crashed")
        let stored = try await once.inspect().result
        #expect(stored?.state == .started && stored?.owner?.label == "till" && stored?.hasFingerprint == false)
        try await expectNoValue(once)
    }

    /// The recorded position is long past, so the first call starts a step, which must keep the lasting result.
    func checkResultStore() async throws {
        for path in ["/store", "/store/lasting"] { try znode(path) }
        let position = try znode("/store/%sweep").data
        let lasting = try await result("/store/lasting")
        try await client.resultStore("/store", timeToLive: .milliseconds(1)).runOnce("brief").run { _ in }
        try await waitUntil { try await client.exists("/store/brief") == nil }
        #expect(try await lasting.current() == Array("receipt".utf8))
        #expect(String(decoding: try await client.get("/store/%sweep").data, as: UTF8.self) != position)
    }

    func checkResultAnchor() async throws {
        try znode("/results/%acl-0")
        try znode("/results/private/lock")
        try znode("/results/private/result")
        await expect(.notAuthorized) { try await client.runOnce("/results/private").current() }
        #expect(try await writer.runOnce("/results/private").current() == Array("private".utf8))

        // A removal without the login is not stopped by the anchor, and keeps it.
        for path in ["/results/private/lock", "/results/private/result", "/results/private"] {
            try await writer.delete(NodePath(path))
        }
        #expect(try await client.removeRunOnceResults(under: NodePath("/results"), olderThan: .zero) == 0)
        #expect(try await client.children(NodePath("/results")).contains("%acl-0"))
    }

    /// Returns the recipe of a recorded result, which the caller must check.
    private func result(_ path: String, fingerprint: String? = nil) async throws -> RunOnce {
        try znode("\(path)/result")
        if contains("\(path)/lock") { try await queue("\(path)/lock", labels: []) }
        var options = RunOnce.Options()
        options.fingerprint = fingerprint
        return try client.runOnce(path, options: options)
    }

    /// A call would throw if it did not recognize the record.
    private func expectNoValue(_ once: RunOnce) async throws {
        #expect(try await once.current() == nil)
        #expect(try await once.value { _ in Self.computed } == Self.computed)
    }

    /// Stores the record again while a call is waiting for it, and returns the result of that call.
    private func valueOfEarlierCaller(_ once: RunOnce) async throws -> [UInt8] {
        let record = try znode("\(once.path)/result")
        try await writer.delete(NodePath(record.path))
        let lease = try await writer.lock("\(once.path)/lock").acquire()
        async let value = once.value { _ in Self.computed }
        try await waitForChildren(of: lease.path, writer, count: 2)
        try await writer.restore(record)
        await lease.release()
        return try await value
    }
}
