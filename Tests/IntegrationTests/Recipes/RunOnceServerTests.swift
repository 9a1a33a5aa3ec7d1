import TestSupport
import Testing
import ZooKeeper
import _ZooKeeperMutex

@testable import ZooKeeperLocks

/// Tests `RunOnce` against a real server.
struct RunOnceServerTests {
    @Test(.lightweight) func resultExpiresByServerClock() async throws {
        try await SharedServer.withClient { client in
            // Callers that share a path each apply their own time to live.
            var options = RunOnce.Options()
            options.timeToLive = .seconds(3600)
            let lasting = try client.runOnce("/cache/prices", options: options)
            options.timeToLive = .milliseconds(200)
            let once = try client.runOnce("/cache/prices", options: options)
            #expect(try await once.value { _ in [1] } == [1])
            try await Task.sleep(for: .milliseconds(250))
            #expect(try await lasting.value { _ in [2] } == [1])
            #expect(try await once.current() == nil)
            #expect(try await once.value { _ in [3] } == [3])
            #expect(try await lasting.current() == [3])
            try await once.invalidate()
            #expect(try await once.current() == nil)
            let largest = [UInt8](repeating: 7, count: RunOnce.maximumLength)
            #expect(try await once.value { _ in largest } == largest)
            #expect(try await client.runOnce("/cache/prices").current() == largest)
        }
    }

    /// Waiters receive the result as soon as it is published, instead of acquiring the lock one after another.
    @Test(.startsServers) func allWaitersReceiveResultConcurrently() async throws {
        try await SharedServer.withRoot { configuration in
            try await ZooKeeperClient.with(configuration) { client in
                let once = try client.runOnce("/cache")
                let published = Recorder<ContinuousClock.Instant>()
                let arrivals = Recorder<Duration>()
                try await withThrowingTaskGroup { group in
                    for _ in 0..<200 {
                        group.addTask {
                            let result = try await once.value { _ in
                                // Most calls wait in the client, where no event reports them.
                                let admission = try #require(client.currentSession).services.admission
                                try await waitUntil { admission.state.withLock { $0.queue.calls.count } >= 200 }
                                published.append(.now)
                                return [1]
                            }
                            #expect(result == [1])
                            if let start = published.all.first { arrivals.append(ContinuousClock.now - start) }
                        }
                    }
                    try await group.waitForAll()
                }
                #expect(published.all.count == 1)
                let last = arrivals.all.max() ?? .zero
                print("200 waiters had the result within \(last) after it was computed")
                if !Sanitizer.isOn { #expect(last < .seconds(10)) }
                try await waitForChildren(of: NodePath("/cache/lock"), client, count: 0)
            }
        }
    }
}
