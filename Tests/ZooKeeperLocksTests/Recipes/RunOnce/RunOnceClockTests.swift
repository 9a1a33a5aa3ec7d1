import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// Tests how results with a time to live behave when the server clock is adjusted.
@Suite(.lightweight) struct RunOnceClockTests {
    private func makeOptions(timeToLive lifetime: Duration) -> RunOnce.Options {
        var options = RunOnce.Options()
        options.timeToLive = lifetime
        return options
    }

    private static let hour = Duration.seconds(3600)

    /// The result must expire both for the client that stored it and for new clients that never saw the earlier clock.
    @Test func resultStillExpiresWhenServerClockMovesBack() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { client in
            let once = try client.runOnce("/cache", options: makeOptions(timeToLive: .milliseconds(300)))
            #expect(try await once.value { _ in [1] } == [1])
            await ensemble.moveClock(by: Duration.zero - Self.hour)
            try await Task.sleep(for: .milliseconds(350))
            #expect(try await once.current() == nil)
            try await ensemble.with { other in
                let once = try other.runOnce("/cache", options: makeOptions(timeToLive: .milliseconds(300)))
                #expect(try await once.current() == nil)
            }
            // Results stored from now on are timed by the adjusted clock.
            let longLived = try client.runOnce("/cache", options: makeOptions(timeToLive: Self.hour))
            try await once.invalidate()
            #expect(try await once.value { _ in [2] } == [2])
            #expect(try await longLived.current() == [2])
            try await ensemble.with { other in
                let longLived = try other.runOnce("/cache", options: makeOptions(timeToLive: Self.hour))
                #expect(try await longLived.current() == [2])
            }
        }
    }

    @Test func previouslySeenResultSurvivesServerClockChanges() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { client in
            let once = try client.runOnce("/cache", options: makeOptions(timeToLive: Self.hour))
            #expect(try await once.value { _ in [1] } == [1])
            // After a slow write, only this read establishes the result's age.
            #expect(try await once.current() == [1])
            for change in [Self.hour, Duration.zero - Self.hour * 3] {
                await ensemble.moveClock(by: change)
                #expect(try await once.value { _ in [2] } == [1])
            }
        }
    }

    /// Reading the server clock requires a write. Applications often create a recipe instance for each use, so a new
    /// instance must not read the clock again.
    @Test func serverClockIsNotReadForEveryRecipeInstance() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { writer in
            _ = try await writer.runOnce("/cache", options: makeOptions(timeToLive: Self.hour)).value { _ in [1] }
            try await ensemble.with { client in
                let (_, before) = try await client.get(NodePath("/cache/result"))
                for _ in 0..<50 {
                    let once = try client.runOnce("/cache", options: makeOptions(timeToLive: Self.hour))
                    #expect(try await once.current() == [1])
                }
                let (_, after) = try await client.get(NodePath("/cache/result"))
                let (_, path) = try await client.get(NodePath("/cache"))
                #expect(after.version == before.version)
                #expect(path.version == 0)
                // Each temporary child increments `cversion` twice: when it is created and when it is deleted.
                #expect(after.cversion - before.cversion <= 2)
            }
        }
    }
}
