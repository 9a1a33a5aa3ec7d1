import Testing

@testable import fair_queue

struct HistoryTests {
    @Test func repeatedQueuedEventIsDropped() {
        var builder = HistoryBuilder()
        builder.queued(1, 10, at: 0, ahead: 3)
        builder.queued(1, 10, at: 5, ahead: 0)
        builder.queued(1, 11, at: 9, ahead: 2)
        #expect(builder.history.events == [builder.events[0], builder.events[2]])
    }

    @Test func onlyFirstAcquisitionAfterKillReportsRecoveryTime() {
        var builder = HistoryBuilder()
        builder.acquired(1, 10, at: 0)
        builder.crashed(1, 10, killed: 10, exited: 12)
        builder.acquired(2, 11, at: 40)
        builder.acquired(3, 12, at: 50)
        var history = History()
        let recoveries = builder.events.map { history.add($0)?.recovery }
        #expect(recoveries == [nil, nil, .milliseconds(30), nil])
    }

    @Test func eventRoundTripsThroughOneLine() throws {
        var builder = HistoryBuilder()
        builder.turn(3, .max, queued: 0, acquired: 1, released: 2, round: 7)
        builder.crashed(1, 10, killed: 10, exited: 12)
        builder.cancelled(1, 10, at: 3, held: 2)
        builder.add(2, at: 4, .failed("a \"quoted\"\nreason"))
        for event in builder.events {
            let line = try event.line()
            #expect(!line.contains("\n"))
            #expect(try Event(line: line) == event)
        }
    }

    @Test func assignmentRoundTripsThroughArgument() throws {
        let worker = Worker(
            number: 1, rounds: 3, hold: .microseconds(1500), acquireTimeout: .seconds(60), crashRound: 2)
        let client = WorkerClient(connectString: "[::1]:2181/a b", sessionTimeout: .seconds(3), isQuiet: true)
        let copy = try Assignment(argument: Assignment(worker: worker, client: client, path: "/lock").argument())
        #expect(copy.worker.hold == .microseconds(1500))
        #expect(copy.worker.crashRound == 2)
        #expect(copy.client.connectString == "[::1]:2181/a b")
        #expect(copy.path == "/lock")
    }
}
