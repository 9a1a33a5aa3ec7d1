import Testing
import ZooKeeper

@testable import ZooKeeperLocks

@Suite struct GroupCommitTests {
    private func member(_ queue: Int, recordSize: Int = 0) -> GroupCommit<Int>.Member {
        let kind = QueueWrite.Kind.enter(
            prefix: "c-", record: Array(repeating: 0, count: recordSize), acl: [.open], createsPath: true)
        return .init(write: QueueWrite(path: NodePath(unchecked: "/\(queue)"), kind: kind), context: queue)
    }

    /// Adds a write, and returns the writes that are sent as a result.
    private func add(_ member: GroupCommit<Int>.Member, to machine: inout GroupCommit<Int>) -> [Int] {
        switch machine.add(member) {
        case .sendAlone: [member.context]
        case .send(let group): group.map(\.context)
        case .wait: []
        }
    }

    @Test func writesWaitOnlyWhileTheWindowIsFull() {
        var machine = GroupCommit<Int>(window: 2)
        #expect((0..<5).map { add(member($0), to: &machine) } == [[0], [1], [], [], []])
        #expect(machine.completeRequest()?.map(\.context) == [2, 3, 4])
        #expect(machine.completeRequest() == nil)
        #expect(add(member(5), to: &machine) == [5])
    }

    @Test func secondWriteToAQueueSendsTheOpenGroupFirst() {
        var machine = GroupCommit<Int>(window: 1)
        #expect([0, 1, 2, 1, 1].map { add(member($0), to: &machine) } == [[0], [], [], [1, 2], [1]])
    }

    @Test func flushSendsTheOpenGroupOnlyIfItWritesToThatQueue() {
        var machine = GroupCommit<Int>(window: 1)
        for queue in 0..<3 { _ = machine.add(member(queue)) }
        #expect(machine.flush(member(7).write.path) == nil)
        #expect(machine.flush(member(2).write.path)?.map(\.context) == [1, 2])
    }

    @Test(arguments: [0, 20_000, Owner.maximumPayloadLength])
    func transactionsStayWithinTheSizeLimits(recordSize: Int) {
        var machine = GroupCommit<Int>(window: 1)
        var groups = (0..<1000).map { add(member($0, recordSize: recordSize), to: &machine) }
        groups.append(machine.completeRequest()?.map(\.context) ?? [])
        #expect(groups.flatMap { $0 } == Array(0..<1000))
        for group in groups where group.count > 1 {
            #expect(group.count <= GroupCommit<Int>.maximumMembers)
            #expect(group.count * recordSize <= GroupCommit<Int>.maximumSize)
        }
    }

    @Test func failedTransactionIsResentSeparatelyAndSuspendsGrouping() throws {
        var machine = GroupCommit<Int>(window: 1)
        for queue in 0..<3 { _ = machine.add(member(queue)) }
        let next = machine.completeRequest()
        let group = try #require(next)
        let (resolution, _) = machine.completeTransaction(group.map(\.write), .failure(RequestFailure(.nodeExists)))
        if case .resendSeparately = resolution {} else { Issue.record("expected a resend, got \(resolution)") }
        #expect((3..<6).map { add(member($0), to: &machine) } == [[3], [4], []])
    }
}
