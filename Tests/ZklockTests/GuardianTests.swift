import Testing

@testable import zklock

@Suite struct GuardianTests {
    private func transmit<Value: BitwiseCopyable>(
        _ value: some BitwiseCopyable, texts: [String] = [], as type: Value.Type
    ) throws
        -> (value: Value, texts: [String])?
    {
        let (sender, receiver) = try #require(MessageSocket.pair())
        defer { for end in [sender, receiver] { end.close() } }
        try #require(sender.send(value, texts: texts))
        return receiver.receive(type)
    }

    @Test(arguments: [
        GuardianRequest.start(
            .init(
                token: 17, deadline: .max, killAfter: 5, margin: 6,
                takesTerminal: true, reportsTerminalSignals: true)),
        .extend(12), .signal(15), .resume, .stop, .resign,
    ])
    func requestsRoundTripThroughTheSocket(request: GuardianRequest) throws {
        #expect(try transmit(request, as: GuardianRequest.self)?.value == request)
    }

    @Test(arguments: [
        GuardianReport.started(pid: 12), .notStarted, .failed(2), .suspended(20), .stopping(overdue: true),
        .stopping(overdue: false), .resigning, .terminalSignal(2), .killing, .unfinished(15),
        .ended(status: 256, stopped: true, left: 3), .slowToStop(ProcessIDs(Array(1...20))),
    ])
    func reportsRoundTripThroughTheSocket(report: GuardianReport) throws {
        #expect(try transmit(report, as: GuardianReport.self)?.value == report)
    }

    /// These paths have the largest sizes that `run` accepts.
    @Test func largestStartRequestFitsIntoOneMessage() throws {
        func path(_ length: Int) -> String { "/" + String(repeating: "\"", count: length - 1) }
        let name = "/_c_00000000-0000-0000-0000-000000000000-lock-0000000001"
        let start = GuardianRequest.Start(token: 17, deadline: .max, killAfter: .max, margin: .max, takesTerminal: true)
        let names = GrantNames(
            path: path(4096), node: path(4096), otherNodes: Array(repeating: path(80) + name, count: 100))
        let message = try transmit(GuardianRequest.start(start), texts: names.texts, as: GuardianRequest.self)
        #expect(message?.value == .start(start))
        #expect(message?.texts == names.texts)
    }

    @Test func messageThatIsTooShortIsRejected() throws {
        #expect(try transmit(Int32(1), as: GuardianRequest.self) == nil)
    }

    @Test func killIsDueBeforeTheLeaseExpires() {
        var plan = StopPlan(deadline: 10_000, killAfter: 2000, margin: 500)
        #expect(plan.stopDue == 7500)
        plan.begin(at: 7500)
        #expect(plan.killDue == 9500)
    }

    @Test func lateStopShortensTheGracePeriod() {
        var plan = StopPlan(deadline: 10_000, killAfter: 2000, margin: 500)
        plan.begin(at: 9000)
        #expect(plan.killDue == 9500)
        // The kill deadline is set only once. Extending the lease afterwards does not move it.
        plan.deadline = 90_000
        plan.begin(at: 9100)
        #expect(plan.killDue == 9500)
    }

    @Test func earlyStopGetsTheFullGracePeriod() {
        var plan = StopPlan(deadline: 10_000, killAfter: 2000, margin: 500)
        #expect(!plan.hasBegun)
        plan.begin(at: 1000)
        #expect(plan.killDue == 3000)
        #expect(plan.hasBegun)
    }

    @Test func waitStatusIsDecodedLikeAShell() {
        #expect(WaitStatus(0).exitCode == 0)
        #expect(WaitStatus(7 << 8).exitCode == 7)
        #expect(WaitStatus(9).exitCode == 137)
        // With a core dump.
        #expect(WaitStatus(0x80 | 11).exitCode == 139)
        #expect(WaitStatus(20 << 8 | 0x7F).suspendedBy == 20)
        #expect(WaitStatus(20 << 8 | 0x7F).endedBy == nil)
        #expect(WaitStatus(7 << 8).suspendedBy == nil)
    }

    @Test func statParsingHandlesParenthesesInProcessNames() throws {
        let entry = try #require(ProcessTree.Entry(stat: "12 (a) (b) S) Z 7 3 9 0 -1"))
        #expect((entry.pid, entry.parent, entry.group, entry.isZombie) == (12, 7, 3, true))
        #expect(ProcessTree.Entry(stat: "no process") == nil)
        #expect(ProcessTree.Entry(stat: "12 (a) S") == nil)
    }

    @Test(arguments: [("Z", 1, true), ("Z", 2, false), ("X", 0, true), ("S", 1, false)])
    func processIsAZombieOnlyWhenAllThreadsHaveExited(state: String, threads: Int, isZombie: Bool) {
        let line = "12 (a) \(state) 7 3 9 0 -1 4227148 90 0 0 0 5 6 0 0 20 0 \(threads) 0 5120 0 0"
        #expect(ProcessTree.Entry(stat: line)?.isZombie == isZombie)
    }

    @Test func descendantsAreFoundInAnyProcessGroup() throws {
        func entry(_ pid: Int32, _ parent: Int32, _ state: Character = "S") throws -> ProcessTree.Entry {
            try #require(ProcessTree.Entry(stat: "\(pid) (x) \(state) \(parent) \(pid)"))
        }
        let tree = ProcessTree([
            try entry(2, 1), try entry(3, 2), try entry(4, 3), try entry(5, 1), try entry(6, 2, "Z"), try entry(7, 6),
        ])
        #expect(tree.descendants(of: 2).map(\.pid) == [3, 4, 7])
        #expect(tree.descendants(of: 5) == [])
        // `/proc` can change while it is being read, so the table may even contain a cycle.
        #expect(ProcessTree([try entry(2, 3), try entry(3, 2)]).descendants(of: 2).map(\.pid) == [3])
    }
}
