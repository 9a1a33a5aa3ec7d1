import Testing
import ZooKeeper

@testable import ZooKeeperLocks

@Suite struct QueueEntryTests {
    private static let name = "_c_7f3c0a52-1111-2222-3333-444455556666-lock-0000000003"

    private func entry(_ name: String, data: [UInt8]?) throws -> QueueEntry {
        let contender = try #require(ContenderName(name))
        let stat = Stat(czxid: 77, ctime: 1_700_000_000_000, version: 3, ephemeralOwner: 5)
        return QueueEntry(contender, at: try NodePath("/lock").appending(name), stat, data: data)
    }

    @Test(
        arguments: [
            ("_c_7f3c0a52-1111-2222-3333-444455556666-lock-0000000000", .curator),
            ("_c_7f3c0a52111122223333444455556666-lock-0000000012", .goZookeeper),
            ("7f3c0a52111122223333444455556666__lock__0000000012", .kazoo),
            ("7f3c0a52111122223333444455556666__lock__-000000001", .kazoo),
            ("7f3c0a52111122223333444455556666__rlock__0000000012", .kazoo),
            ("_c_7f3c0a52-1111-2222-3333-444455556666-permits-3-0000000012", .curator),
        ] as [(String, QueueEntry.Naming)])
    func znodeNameIdentifiesClientLibrary(name: String, naming: QueueEntry.Naming) throws {
        #expect(try entry(name, data: nil).naming == naming)
    }

    @Test func parsesOwnerRecordAndStat() throws {
        let owner = Owner(host: "web1", pid: 12, label: "import", entered: 5)
        let entry = try entry(Self.name, data: owner.data)
        #expect(entry.owner == owner)
        #expect(entry.identifier == nil)
        #expect(entry.fencingToken.rawValue == 77)
        #expect((entry.entered, entry.session, entry.version) == (1_700_000_000_000, 5, 3))
        #expect(entry.description == "web1:12 (import)")
    }

    @Test func plainTextBecomesIdentifierUnlessUnprintableOrTooLong() throws {
        #expect(try entry(Self.name, data: Array("host-7".utf8)).identifier == "host-7")
        #expect(try entry(Self.name, data: [0x1B, 0x5B]).identifier == nil)
        #expect(try entry(Self.name, data: [0xFF]).identifier == nil)
        #expect(try entry(Self.name, data: Array(repeating: 65, count: 5000)).identifier == nil)
        #expect(try entry(Self.name, data: []).description == Self.name)
    }

    @Test func sortsContendersBySequenceAndListsOtherChildrenSeparately() {
        let names = QueueNames([
            "_c_11111111111122223333444455556666-lock--2147483640", "zz",
            "_c_00000000111122223333444455556666-lock--2147483648",
            "_c_00000000111122223333444455556666-lock-2147483647", "config",
            "7f3c0a52111122223333444455556666__lock__-2147483647",
        ])
        #expect(
            names.contenders.map(\.string) == [
                "_c_00000000111122223333444455556666-lock-2147483647",
                "_c_00000000111122223333444455556666-lock--2147483648",
                "7f3c0a52111122223333444455556666__lock__-2147483647",
                "_c_11111111111122223333444455556666-lock--2147483640",
            ])
        #expect(names.others == ["config", "zz"])
    }
}
