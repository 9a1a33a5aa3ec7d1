import Testing
import ZooKeeper

@testable import ZooKeeperLocks
@testable import zklock

@Suite struct QueueDiagnosisTests {
    private let path = NodePath(unchecked: "/x")

    @Test func contenderThatHasLeftIsNotDescribedAsUnreadable() throws {
        let name = try #require(ContenderName(ContenderName.prefix(uuid: RandomUUID.next()) + "0000000002"))
        #expect(QueueText.describe(QueueEntry(withoutRecord: name, under: path)).contains("has left"))
        #expect(QueueText.describe(QueueEntry(name, at: path, Stat(), data: nil)).contains("no read permission"))
    }

    @Test func keyWithTheNameOfAJobsRecordMayBeHeld() {
        let keys = QueueSnapshot(path: path, others: ["%acl-1", "a", "schedule"])
        #expect(zklock.HeldKeys.candidates(in: keys) == ["a", "schedule"])
        #expect(zklock.HeldKeys.candidates(in: QueueSnapshot(path: path, others: ChildName.jobNodes)) == [])
    }
}
