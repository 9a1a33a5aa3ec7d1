import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// Results with a time to live, while somebody sets the servers' clock.
@Suite(.light) struct RunOnceClockTests {
    private func living(_ life: Duration) -> RunOnce.Options {
        var options = RunOnce.Options()
        options.timeToLive = life
        return options
    }

    private static let hour = Duration.seconds(3600)

    /// For those who know nothing of before, and for the one who has stored it.
    @Test func aResultDoesNotOutliveItsTimeWhenTheClockIsSetBack() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { client in
            let once = try client.runOnce("/cache", options: living(.milliseconds(300)))
            #expect(try await once.value { _ in [1] } == [1])
            await ensemble.moveClock(by: Duration.zero - Self.hour)
            try await Task.sleep(for: .milliseconds(350))
            #expect(try await once.current() == nil)
            try await ensemble.with { other in
                let once = try other.runOnce("/cache", options: living(.milliseconds(300)))
                #expect(try await once.current() == nil)
            }
            // By the clock as it is set, from then on.
            let lasting = try client.runOnce("/cache", options: living(Self.hour))
            try await once.invalidate()
            #expect(try await once.value { _ in [2] } == [2])
            #expect(try await lasting.current() == [2])
            try await ensemble.with { other in
                let lasting = try other.runOnce("/cache", options: living(Self.hour))
                #expect(try await lasting.current() == [2])
            }
        }
    }

    @Test func aResultThatIsKnownLivesOnWhateverTheClockIsSetTo() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { client in
            let once = try client.runOnce("/cache", options: living(Self.hour))
            #expect(try await once.value { _ in [1] } == [1])
            for change in [Self.hour, Duration.zero - Self.hour * 3] {
                await ensemble.moveClock(by: change)
                #expect(try await once.value { _ in [2] } == [1])
            }
        }
    }

    /// The time is asked for by a write. A lock, a result and whatever else is made where it is needed must not do so each time.
    @Test func theTimeIsNotAskedForAgainAndAgain() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { writer in
            _ = try await writer.runOnce("/cache", options: living(Self.hour)).value { _ in [1] }
            try await ensemble.with { client in
                let (_, before) = try await client.get(NodePath("/cache/result"))
                for _ in 0..<50 {
                    let once = try client.runOnce("/cache", options: living(Self.hour))
                    #expect(try await once.current() == [1])
                }
                let (_, after) = try await client.get(NodePath("/cache/result"))
                let (_, path) = try await client.get(NodePath("/cache"))
                #expect(after.version == before.version)
                #expect(path.version == 0)
                // What comes and goes below it counts twice.
                #expect(after.cversion - before.cversion <= 2)
            }
        }
    }
}
