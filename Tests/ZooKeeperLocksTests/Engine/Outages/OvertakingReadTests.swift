import TestSupport
import Testing
import _ZooKeeperMutex

@testable import ZooKeeper

/// A read that may have overtaken the catch-up write is sent again.
@Suite(.lightweight) struct OvertakingReadTests {
    @Test func readIsRepeatedAndItsWatchReportsOnlyLaterChanges() async throws {
        let ensemble = InterceptedEnsemble()
        try await ensemble.with { client, link in
            try await ensemble.with { writer, _ in
                try await writer.create("/config")
                let watch = try await client.getAndWatch("/config").watch
                try await writer.set("/config", data: [1])
                _ = try await watch.event()

                let reads = Counter()
                link.setRule { request in
                    if request.isWrite { return .reject(.throttled) }
                    reads.add()
                    return .forward
                }
                await ensemble.reconnect(client)
                let read = Task {
                    defer { reads.add(2) }
                    return try await client.getAndWatch("/config")
                }
                try await waitUntil { reads.value >= 2 }
                try await writer.set("/config", data: [2])
                link.resume()

                let result = try await read.value
                #expect(result.data == [2])
                try await writer.delete("/config")
                #expect(try await result.watch.event().kind == .deleted)
            }
        }
    }
}
