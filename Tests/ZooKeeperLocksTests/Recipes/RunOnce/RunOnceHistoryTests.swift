import TestSupport
import Testing
import ZooKeeperTestKit
import _ZooKeeperMutex

@testable import ZooKeeper
@testable import ZooKeeperLocks

/// Runs concurrent calls for new keys over the real drivers, with seeded faults in the requests that change znodes.
///
/// A request can be lost, lose its response, or be executed long after its caller has continued. A quota can reject an entry.
@Suite(.lightweight) struct RunOnceHistoryTests {
    private struct Declined: Error {}

    /// Checks that the bodies of a key do not overlap, and that no key is completed twice.
    private final class Ledger: Sendable {
        let running = Locked([Int: FencingToken]())
        let results = Locked([Int: [UInt8]]())

        func compute(_ key: Int, _ lease: Lease, fails: Bool) async throws -> [UInt8] {
            #expect(
                running.withLock { $0.updateValue(lease.fencingToken, forKey: key) } == nil, "\(key) has two bodies")
            defer { running.withLock { $0[key] = nil } }
            await Task.yield()
            if fails { throw Declined() }
            let value = Array("\(key) \(lease.fencingToken)".utf8)
            #expect(results.withLock { $0.updateValue(value, forKey: key) } == nil, "\(key) was completed twice")
            return value
        }
    }

    private static let keyCount = 12
    private let ensemble = InterceptedEnsemble()

    @Test(arguments: 0..<UInt64(TestSelection.size(40, quick: 4)))
    func eachKeyIsCompletedOnceAndLeavesNoZnodeAfterItsRemoval(seed: UInt64) async throws {
        let ledger = Ledger()
        try await ensemble.with { observer, _ in
            try await observer.create("/keys")
            try await withThrowingDiscardingTaskGroup { group in
                for number in 0..<UInt64(3) {
                    group.addTask {
                        try await ensemble.with { try await runCalls(on: $0, $1, ledger, seed: 3 * seed + number) }
                    }
                }
            }
            for key in 0..<Self.keyCount {
                #expect(try await observer.runOnce("/keys/\(key)").current() == ledger.results.withLock { $0[key] })
            }
            try await observer.removeRunOnceResults(under: "/keys", olderThan: .zero)
            #expect(try await observer.children("/keys") == [])
        }
    }

    private func runCalls(
        on client: ZooKeeperClient, _ interceptor: InterceptedEnsemble.Interceptor, _ ledger: Ledger, seed: UInt64
    ) async throws {
        let random = Locked(SeededGenerator(seed: seed))
        @Sendable func draw(_ count: Int) -> Int { random.withLock { Int.random(in: 0..<count, using: &$0) } }
        let late = Locked([Request]())
        interceptor.setRule { request in
            guard request.changesZnodes, request.concernsResult else { return .forward }
            switch draw(12) {
            case 0: return .loseResponse
            case 1: return .lose
            case 2 where request.operations.contains(where: { $0.path.name.hasSuffix(QueueWrite.firstNumber) }):
                late.withLock { $0.append(request) }
                return .lose
            case 3 where request.entryCount > 0: return .reject(.quotaExceeded)
            default: return .forward
            }
        }
        try await withThrowingDiscardingTaskGroup { group in
            for key in 0..<Self.keyCount where draw(3) > 0 {
                group.addTask { @Sendable in
                    let once = try client.runOnce("/keys/\(key)", options: .init(fingerprint: key % 3 == 0 ? "a" : nil))
                    let fails = draw(3) == 0
                    do {
                        let value = try await once.value { try await ledger.compute(key, $0, fails: fails) }
                        #expect(value == ledger.results.withLock { $0[key] })
                    } catch is Declined {}
                    if let request = late.withLock({ $0.popLast() }) {
                        _ = try? await client.perform(request)
                        // A request is late because of a stalled server, which the client has left or leaves now.
                        await ensemble.reconnect(client)
                    }
                }
            }
        }
    }
}
