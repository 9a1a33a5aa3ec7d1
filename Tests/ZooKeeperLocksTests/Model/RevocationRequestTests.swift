import Testing

@testable import ZooKeeperLocks

@Suite struct RevocationRequestTests {
    private let request = RevocationRequest(
        host: "ops-1", pid: 12, reason: "a \"hotfix\"", requested: 1_700_000_000_000)

    @Test func addingRequestPreservesOwnerRecord() throws {
        let owner = Owner(host: "db-1", pid: 4711, label: "nightly / ü 🎯", entered: 1_700_000_000_123)
        let data = try #require(request.added(to: owner.data, of: .curator))
        var expected = owner
        expected.revocation = request
        #expect(Owner(data) == expected)
        #expect(RevocationRequest(contenderData: data) == request)
        #expect(RevocationRequest(contenderData: owner.data) == nil)
    }

    @Test func addingRequestPreservesUnknownFields() throws {
        let data = [UInt8](
            #"{"entered":1,"future":{"deep":[1,2.5,null,true,"x"]},"host":"a","pid":9007199254740993,"z":-0.5}"#.utf8)
        // This is not a valid owner record, because the PID is out of range.
        #expect(request.added(to: data, of: .curator) == nil)
        let record = [UInt8](
            #"{"entered":9007199254740993,"future":{"deep":[1,2.5,null,true,"x"]},"host":"a","pid":7}"#.utf8)
        let text = String(decoding: try #require(request.added(to: record, of: .curator)), as: UTF8.self)
        #expect(text.contains(#""future":{"deep":[1,2.5,null,true,"x"]}"#), "\(text)")
        #expect(text.contains(#""entered":9007199254740993"#), "\(text)")
    }

    @Test func secondRequestReplacesFirst() throws {
        let owner = Owner(host: "db-1", pid: 4711, entered: 1)
        let first = try #require(request.added(to: owner.data, of: .curator))
        let second = RevocationRequest(host: "ops-2")
        let data = try #require(second.added(to: first, of: .curator))
        #expect(Owner(data)?.revocation == second)
    }

    @Test func onlyRevocableCuratorContendersGetCuratorMarker() {
        let mark = [UInt8]("__REVOKE__".utf8)
        #expect(request.added(to: [], of: .curator) == mark)
        #expect(request.added(to: mark, of: .curator) == mark)
        // kazoo and go-zookeeper contenders have empty data by default, but never check it for revocation requests.
        #expect(request.added(to: [], of: .kazoo) == nil)
        #expect(request.added(to: [], of: .goZookeeper) == nil)
        #expect(request.added(to: [UInt8]("192.168.0.7".utf8), of: .curator) == nil)
        #expect(RevocationRequest(contenderData: mark) == RevocationRequest())
    }

    @Test func longestOwnerRecordWithLongestRequestStillParses() throws {
        // Each of these control characters takes six bytes when escaped in JSON.
        let owner = Owner(
            host: "h", pid: 1, label: String(repeating: "\u{1}", count: Owner.maximumLabelLength), entered: 1)
        let longest = RevocationRequest(
            reason: String(repeating: "\u{2}", count: RevocationRequest.maximumReasonLength))
        let data = try #require(longest.added(to: owner.data, of: .curator))
        #expect(Owner(data)?.revocation == longest)
        #expect(Owner(data)?.label == owner.label)
    }
}
