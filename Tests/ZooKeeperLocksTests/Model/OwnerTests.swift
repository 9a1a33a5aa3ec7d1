import Testing
import ZooKeeper

@testable import ZooKeeperLocks

@Suite struct OwnerTests {
    @Test func recordRoundTrips() {
        let owner = Owner(host: "db-1", pid: 4711, label: "nightly \"job\" / ü 🎯 \n", entered: 1_700_000_000_123)
        #expect(Owner(owner.data) == owner)
    }

    @Test func payloadRoundTrips() {
        let owner = Owner(host: "a", pid: 1, entered: 1, payload: (0...255).map { UInt8($0) })
        #expect(Owner(owner.data) == owner)
        let largest = Owner(
            host: "a", pid: 1, label: String(repeating: "\u{1}", count: Owner.maximumLabelLength), entered: 1,
            payload: Array(repeating: 0xFF, count: Owner.maximumPayloadLength))
        #expect(Owner(largest.data) == largest)
    }

    @Test(arguments: [nil, [1, 2]] as [[UInt8]?]) func heldNodesRoundTrip(payload: [UInt8]?) throws {
        let nodes = try [#"/a"b\c\"/lock-1"#, "/ü \u{2028}]}/lock-2"].map { try NodePath($0) }
        let configuration = QueueConfiguration(label: "}", payload: payload)
        let owner = try #require(Owner(Owner.record(configuration, holding: nodes)))
        #expect(owner.holding == nodes)
        #expect(owner.label == "}" && owner.payload == payload)
    }

    @Test func currentRecordHasAHostAndProcessID() {
        let owner = Owner.current(label: nil)
        #expect(!owner.host.isEmpty)
        #expect(owner.pid > 0)
        #expect(Owner(owner.data) == owner)
    }

    @Test(arguments: [nil, "nightly", "a / ü 🎯 \u{7F}", "a \"b\"", "a\\", "a\n", ""], [false, true])
    func recordMatchesTheFullyEncodedRecord(label: String?, takesTurns: Bool) throws {
        let record = Owner.record(QueueConfiguration(label: label), takesTurns: takesTurns)
        let written = try #require(Owner(record))
        var expected = Owner.current(label: label, takesTurns: takesTurns)
        #expect(written.entered <= expected.entered && written.entered > expected.entered - 60_000)
        expected.entered = written.entered
        #expect(record == expected.data)
    }

    @Test(arguments: [
        "", "192.168.0.1", "{", "[]", "{\"host\":1}", "null", "\u{0}\u{1}", "{\"host\":\"a\",\"pid\":99999999999}",
    ])
    func foreignDataIsNotDecodedAsARecord(text: String) {
        #expect(Owner([UInt8](text.utf8)) == nil)
    }

    @Test func oversizedDataIsRejectedWithoutDecoding() {
        #expect(Owner([UInt8](repeating: UInt8(ascii: "["), count: 900_000)) == nil)
    }

    @Test func descriptionsReplaceControlCharactersFromOtherClients() throws {
        let record = #"{"host":"a\u001b[2J","pid":7,"label":"b\nc","entered":0}"#
        let owner = try #require(Owner(Array(record.utf8)))
        #expect(owner.host == "a\u{1b}[2J")
        #expect("\(owner)" == "a?[2J:7 (b?c)")
        let failure = RunOnceError.failed(.root, description: "no\u{1b}[2Jstock", by: nil)
        #expect("\(failure)".hasSuffix("no?[2Jstock"))
        let layout = try #require(StripeLayout(ParentData.empty + Array("stripes 8 a\u{1b}[2J\n".utf8)))
        #expect("\(layout)" == "8 stripes by a?[2J")
        let request = RevocationRequest(host: "d\u{7}", pid: 8, reason: "e\u{202e}f")
        #expect("\(request)" == "by d?:8: e?f")
    }
}
