import TestSupport
import Testing
import ZooKeeperTestKit

@testable import ZooKeeper
@testable import ZooKeeperLocks

/// Runs many callers that request the same result, over several generations, while responses are lost, connections
/// drop, computations fail and sessions expire.
///
/// The seed determines what each caller does. Set `ONCE_SEEDS` to the number of seeds to run, or `ONCE_SEED` to run one
/// specific seed.
@Suite(.lightweight) struct RunOnceFaultTests {
    /// Once the result is stored, all other callers receive it, so the caller that computed it must receive it too.
    @Test func storedResultIsReturnedEvenIfLeaseEndsImmediatelyAfter() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { other in
            for round in UInt8(0)..<30 {
                try await ensemble.with { client in
                    var expiry: Task<Void, any Error>?
                    let result = try await client.runOnce("/cache-\(round)").value { _ in
                        let watch = try await other.existsAndWatch(NodePath("/cache-\(round)/result")).watch
                        expiry = Task.detached {
                            _ = try await watch.event()
                            try await ensemble.expireSession(of: client)
                        }
                        return [round]
                    }
                    #expect(result == [round])
                    _ = await expiry?.result
                }
            }
        }
    }

    private struct Broken: Error {}

    private static let clients = 4
    private static let callers = 10
    private static let generations = 6

    @Test(arguments: RandomSeeds.of("ONCE", count: TestSelection.size(10, quick: 2)))
    func everyGenerationHasOneResult(_ seed: UInt64) async throws {
        let ensemble = MemoryEnsemble()
        var clients: [ZooKeeperClient] = []
        for _ in 0..<Self.clients { clients.append(try await ensemble.connect()) }
        var random = SeededGenerator(seed: seed)
        let comment: Comment = "ONCE_SEED=\(seed)"
        let observer = try await ensemble.connect()
        let once = try observer.runOnce("/cache")
        for generation in 0..<Self.generations {
            let before = try await once.readResult()
            let results = Recorder<[UInt8]>()
            await withTaskGroup { group in
                for caller in 0..<Self.callers {
                    let client = clients[Int.random(in: 0..<clients.count, using: &random)]
                    let callerGenerator = SeededGenerator(seed: random.next())
                    let number = UInt8(generation * Self.callers + caller)
                    group.addTask {
                        results.append(await Self.requestResult(ensemble, client, number, callerGenerator))
                    }
                }
            }
            #expect(results.all.count == Self.callers, comment)
            #expect(Set(results.all).count == 1, comment)
            // No result came from a caller whose lease had expired. Such results have a third byte.
            #expect(results.all.allSatisfy { $0.count == 2 }, comment)
            let after = try await once.readResult()
            // Exactly one result was published. In the first generation, it replaces a start record, unless the path existed.
            #expect(generation == 0 ? [0, 2].contains(after.version) : after.version == before.version + 1, comment)
            #expect(try await once.current() == results.all.first, comment)
            try await once.invalidate()
        }
        #expect(try await observer.queue(of: once.lock.path).entries.isEmpty, comment)
        for client in clients + [observer] { await client.close() }
    }

    /// Requests the result until it gets one, retrying after failures, session expiry and timeouts.
    private static func requestResult(
        _ ensemble: MemoryEnsemble, _ client: ZooKeeperClient, _ number: UInt8, _ generator: SeededGenerator
    ) async -> [UInt8] {
        var random = generator
        let runs = Counter()
        while true {
            let (fault, timeoutMilliseconds) = (
                Int.random(in: 0..<9, using: &random), Int.random(in: 1...40, using: &random)
            )
            do {
                if fault == 0 { try? await ensemble.dropNextReply(of: client) }
                if fault == 5 {
                    try? await ensemble.disconnect(client)
                    Task {
                        try? await Task.sleep(for: .milliseconds(5))
                        try? await ensemble.reconnect(client)
                    }
                }
                let once = try client.runOnce("/cache")
                return try await once.value(timeout: fault == 1 ? .milliseconds(timeoutMilliseconds) : nil) { lease in
                    let run = runs.add()
                    if fault == 2 { throw Broken() }
                    if fault == 3 { try await ensemble.dropNextReply(of: client) }
                    if fault == 4 {
                        // A holder whose session has expired keeps computing, but must not publish its result.
                        try await ensemble.expireSession(of: client)
                        return [number, UInt8(truncatingIfNeeded: run), 255]
                    }
                    try? await Task.sleep(for: .milliseconds(timeoutMilliseconds / 10))
                    return [number, UInt8(truncatingIfNeeded: run)]
                }
            } catch {
                // The client may still be disconnected.
                _ = await first(of: client.states) { $0 == .connected }
            }
        }
    }
}
