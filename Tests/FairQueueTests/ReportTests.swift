import Testing
import _ZooKeeperToolArguments

@testable import fair_queue

struct ReportTests {
    private let start = Message.Start(instant: HistoryBuilder.start, recoveryBound: .milliseconds(4500))

    private func entries(_ build: (inout HistoryBuilder) -> Void) -> [History.Entry] {
        var builder = HistoryBuilder()
        build(&builder)
        var history = History()
        return builder.events.compactMap { history.add($0) }
    }

    @Test func eventsAsJSON() {
        let lines = entries {
            $0.queued(1, 10, at: 1, ahead: 2)
            $0.acquired(1, 10, at: 6, waited: 5)
            $0.add(1, at: 9, .released(HistoryBuilder.place(10), held: .microseconds(2500)))
            $0.add(2, round: 3, at: 10, .failed("\"no\"\n\u{1}\\"))
        }.compactMap { JSONReport.line($0, start)?.text }
        #expect(
            lines == [
                #"{"event":"queued","worker":1,"round":1,"node":"/lock/10","token":10,"ahead":2,"timeMs":1.0}"#,
                #"{"event":"acquired","worker":1,"round":1,"node":"/lock/10","token":10,"waitMs":5.0,"timeMs":6.0}"#,
                #"{"event":"released","worker":1,"round":1,"node":"/lock/10","token":10,"holdMs":2.5,"timeMs":9.0}"#,
                #"{"event":"failed","worker":2,"round":3,"reason":"\"no\"\n\u0001\\","timeMs":10.0}"#,
            ]
        )
    }

    @Test func crashAsJSON() {
        let lines = entries {
            $0.add(
                1, at: 25,
                .crashed(HistoryBuilder.place(10), held: .milliseconds(24), killed: HistoryBuilder.instant(20)))
            $0.acquired(2, 11, at: 50, waited: 1)
        }.compactMap { JSONReport.line($0, start)?.text }
        #expect(
            lines == [
                #"{"event":"crashed","worker":1,"round":1,"node":"/lock/10","token":10,"holdMs":24.0,"#
                    + #""killedMs":20.0,"recoveryBoundMs":4500.0,"timeMs":25.0}"#,
                #"{"event":"acquired","worker":2,"round":1,"node":"/lock/11","token":11,"waitMs":1.0,"#
                    + #""recoveryMs":30.0,"recoveryBoundMs":4500.0,"timeMs":50.0}"#,
            ]
        )
    }

    @Test func summaryAsJSON() {
        var builder = HistoryBuilder()
        builder.turn(1, 10, queued: 0, acquired: 6, released: 9)
        builder.turn(2, 11, queued: 1, acquired: 2, released: 7)
        let summary = Summary(
            builder.history,
            of: Plan(workers: 2, rounds: 1),
            recoveryBound: start.recoveryBound,
            start: HistoryBuilder.start
        )
        #expect(
            JSONReport.line(summary).text
                == #"{"event":"summary","ok":false,"workers":2,"rounds":1,"acquisitions":2,"expectedAcquisitions":2,"#
                + #""fifoViolations":1,"overlaps":1,"tokensRising":false,"waitMsP50":1.0,"waitMsP99":6.0,"#
                + #""crashes":0,"recoveryMs":null,"recoveryBoundMs":null,"leaderKills":0,"pauseMs":null,"partitions":0,"#
                + #""cancelled":0,"marginMs":null,"lost":0,"failed":0,"interrupted":false,"elapsedMs":9.0}"#
        )
    }

    @Test func ensembleEventsAsJSONAndPlainLines() {
        var builder = HistoryBuilder()
        builder.ensemble(2, at: 20, .leaderKilled)
        builder.ensemble(3, at: 450, .leaderElected)
        builder.ensemble(2, at: 1900, .memberRestarted)
        builder.ensemble(2, at: 1950, .memberFailed("no \"port\""))
        #expect(
            builder.ensembleEvents.map { JSONReport.line($0, start).text } == [
                #"{"event":"leaderKilled","member":2,"timeMs":20.0}"#,
                #"{"event":"leaderElected","member":3,"timeMs":450.0}"#,
                #"{"event":"memberRestarted","member":2,"timeMs":1900.0}"#,
                #"{"event":"memberFailed","member":2,"reason":"no \"port\"","timeMs":1950.0}"#,
            ]
        )
        #expect(
            builder.ensembleEvents.map { PlainReport.line($0, start) } == [
                "   0.020  server 2    killed while it was the leader",
                "   0.450  server 3    elected leader",
                "   1.900  server 2    restarted",
                "   1.950  server 2    failed: no \"port\"",
            ]
        )
    }

    @Test func summaryReportsLeaderKillAndStall() {
        var builder = HistoryBuilder()
        builder.turn(1, 10, queued: 0, acquired: 1, released: 9)
        builder.ensemble(2, at: 5, .leaderKilled)
        builder.turn(2, 11, queued: 1, acquired: 409, released: 417)
        let summary = Summary(
            builder.history,
            of: Plan(workers: 2, rounds: 1, hold: .milliseconds(8), leaderKillTurn: 1),
            recoveryBound: start.recoveryBound,
            start: HistoryBuilder.start
        )
        let json = JSONReport.line(summary).text
        #expect(json.contains(#""ok":true"#) && json.contains(#""leaderKills":1,"pauseMs":400.0"#))
        let table = SummaryTable.lines(summary, .ascii).map(\.text)
        #expect(table.contains { $0.contains("server 2 was killed") && $0.hasSuffix("stalled for 400 ms") })
    }

    @Test func partitionedHolderIsReportedWithMargin() {
        var builder = HistoryBuilder()
        builder.acquired(1, 10, at: 100)
        builder.ensemble(2, at: 400, .followerCutOff)
        builder.cancelled(1, 10, at: 1000, held: 900)
        builder.holderNodeDeleted(3, 1, 10, stopped: 1000, held: 900, at: 1412)
        builder.ensemble(2, at: 1420, .partitionHealed)
        let entries = entries { $0 = builder }
        // The line for the cancellation is written later, once the margin is known.
        #expect(entries.map { JSONReport.line($0, start) == nil } == [false, true])
        #expect(
            builder.ensembleEvents.map { JSONReport.line($0, start).text } == [
                #"{"event":"followerCutOff","member":2,"timeMs":400.0}"#,
                #"{"event":"cancelled","worker":1,"round":1,"node":"/lock/10","token":10,"holdMs":900.0,"#
                    + #""deletedMs":1412.0,"marginMs":412.0,"timeMs":1000.0}"#,
                #"{"event":"partitionHealed","member":2,"timeMs":1420.0}"#,
            ]
        )
        #expect(
            entries.map { PlainReport.line($0, start) }.last
                == "   1.000  worker 1    round 1    cancelled  stopped as its lease ended, after holding the lock for 900 ms"
        )
        #expect(
            builder.ensembleEvents.map { PlainReport.line($0, start) } == [
                "   0.400  server 2    partitioned from the other servers, but still serving the holder",
                "   1.412  server 3    expired the session of worker 1, 412 ms after the worker stopped",
                "   1.420  server 2    reconnected to the other servers",
            ]
        )
        var late = HistoryBuilder()
        late.holderNodeDeleted(3, 1, 10, stopped: 1000, held: 900, at: 950)
        #expect(
            late.ensembleEvents.map { PlainReport.line($0, start) }
                == ["   0.950  server 3    expired the session of worker 1, 50 ms before the worker stopped"]
        )
    }

    @Test func summaryReportsPartitionAndMargin() {
        var builder = HistoryBuilder()
        builder.acquired(1, 10, at: 1)
        builder.ensemble(2, at: 5, .followerCutOff)
        builder.cancelled(1, 10, at: 100, held: 99)
        builder.holderNodeDeleted(3, 1, 10, stopped: 100, held: 99, at: 512)
        builder.turn(2, 11, queued: 1, acquired: 513, released: 520)
        let summary = Summary(
            builder.history,
            of: Plan(workers: 2, rounds: 1, partitionRound: 1),
            recoveryBound: start.recoveryBound,
            start: HistoryBuilder.start
        )
        let json = JSONReport.line(summary).text
        #expect(json.contains(#""ok":true"#))
        #expect(json.contains(#""partitions":1,"cancelled":1,"marginMs":412.0,"lost":0"#))
        let table = SummaryTable.lines(summary, .ascii).map(\.text)
        #expect(
            table.contains {
                $0.contains("server 2 was partitioned") && $0.hasSuffix("stopped 412 ms before its session expired")
            }
        )
    }

    @Test func eventsAsPlainLines() {
        let lines = entries {
            $0.queued(1, 10, at: 1, ahead: 2)
            $0.acquired(12, 10, at: 62_345, waited: 350)
        }.map { PlainReport.line($0, start) }
        #expect(
            lines == [
                "   0.001  worker 1    round 1    queued     2 ahead",
                "  62.345  worker 12   round 1    acquired   waited 350 ms, token 10",
            ]
        )
    }

    @Test func summaryTableListsFailedChecks() {
        var builder = HistoryBuilder()
        builder.turn(1, 10, queued: 0, acquired: 6, released: 9)
        builder.turn(2, 11, queued: 1, acquired: 2, released: 7)
        func last(interruptedAt interruption: ContinuousClock.Instant? = nil) -> String? {
            let summary = Summary(
                builder.history,
                of: Plan(workers: 2, rounds: 1),
                recoveryBound: start.recoveryBound,
                start: HistoryBuilder.start,
                interruption: interruption
            )
            return SummaryTable.lines(summary, .ascii).last?.text
        }
        #expect(
            last() == "  x 1 acquisition out of order; 1 overlap between holders; tokens did not increase"
        )
        #expect(last(interruptedAt: HistoryBuilder.instant(5)) == "  interrupted: x 1 acquisition out of order")
        #expect(last(interruptedAt: HistoryBuilder.instant(1)) == "  interrupted, no problems so far")
    }
}
