import TestSupport
import Testing

@testable import ZooKeeper
@testable import ZooKeeperLocks

/// The quorum writes that precede the first read of a `RunOnce` call.
@Suite(.lightweight) struct SharedSyncTests {
    private static let window = 4

    /// Starts reads while the server does not respond, and passes their tasks and the log of later requests to `body`.
    private func withWaitingReads(
        _ count: Int,
        _ body: (_ reads: [Task<[UInt8]?, any Error>], _ resume: () -> Recorder<Request>) async throws -> Void
    ) async throws {
        try await InterceptedEnsemble().with { client, interceptor in
            let results = try (0..<Self.window + count).map { try client.runOnce("/results/\($0)") }
            for result in results { _ = try await result.value { _ in [1] } }
            interceptor.setRule { _ in .pause }
            let executor = CountingExecutor()
            var reads: [Task<[UInt8]?, any Error>] = []
            for result in results {
                reads.append(Task(executorPreference: executor) { try await result.current() })
                var activity = 0
                while activity != executor.activity.value {
                    activity = executor.activity.value
                    await executor.flush()
                }
            }
            try await body(reads) {
                let log = Recorder<Request>()
                interceptor.resume { request in
                    log.append(request)
                    return .forward
                }
                return log
            }
        }
    }

    @Test(arguments: [1, 60]) func waitingReadsFollowOneWriteThatIsSentAfterTheyBegan(count: Int) async throws {
        try await withWaitingReads(count) { reads, resume in
            let log = resume()
            for read in reads { #expect(try await read.value == [1]) }
            let requests = log.all
            let isRead = { (request: Request) in request.operation == "get" && request.path?.name == "result" }
            #expect(requests.count(where: isRead) == count)
            let firstWrite = try #require(requests.firstIndex { $0.operation == "commit" })
            #expect(!requests[..<firstWrite].contains(where: isRead))
            // A heartbeat can add a write.
            #expect(requests.count { $0.operation == "commit" } <= 3)
        }
    }

    @Test(arguments: [0..<4, 4..<5, 4..<8, 0..<7]) func cancelledReadsDoNotFailTheOthers(cancelled: Range<Int>)
        async throws
    {
        try await withWaitingReads(4) { reads, resume in
            for read in reads[cancelled] {
                read.cancel()
                await #expect(throws: (any Error).self) { try await read.value }
            }
            _ = resume()
            for (index, read) in reads.enumerated() where !cancelled.contains(index) {
                let value = try await read.value
                #expect(value == [1])
            }
        }
    }
}
