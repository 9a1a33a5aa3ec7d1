import Glibc
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks

/// Runs this library and other libraries concurrently on one lock path; see `Tests/Programs/Interop/README.md`.
///
/// `INTEROP_CONTENDERS` sets the number of contenders per program, and `INTEROP_CYCLES` sets the number of cycles per
/// contender.
@Suite(
    .enabled("requires the other libraries; the output says what is missing") { try await Programs.areInstalled() },
    InteropServer(preparation: Programs.requireBuilt, conclusion: InteropTable.finish), .startsServers, .serialized)
struct InteropTests {
    private static let contenders = number("INTEROP_CONTENDERS") ?? 4
    private static let cycles = number("INTEROP_CYCLES") ?? 30

    private static func number(_ variable: String) -> Int? { getenv(variable).flatMap { Int(String(cString: $0)) } }

    /// Each contender reads, increments and writes a counter that is protected only by the lock.
    @Test(arguments: Pairing.all.filter { $0.expectation == .works })
    func compatiblePairingLosesNoUpdates(_ pairing: Pairing) async throws {
        InteropTable.add(pairing, try await Self.expectEveryUpdate(of: pairing))
    }

    static func expectEveryUpdate(of pairing: Pairing) async throws -> PairingRun.Result {
        let result = try await PairingRun(pairing).contend(contenders: contenders, cycles: cycles)
        let history = result.history
        for (number, worker) in pairing.workers.enumerated() {
            #expect(history.count(of: number) == worker.grants(contenders: contenders, cycles: cycles))
        }
        #expect(result.counter == history.updates, "lost updates")
        #expect(history.overlaps == 0)
        #expect(history.inconsistentReads == 0)
        #expect(result.leftBehind == [])
        if pairing.hasQueue {
            #expect(history.outOfOrder == 0)
            // Check that the programs really contended: a FIFO queue passes the lock back and forth between them.
            #expect(history.handovers >= history.grants.count / (2 * contenders) - 1)
        }
        // With only a few cycles, the readers may never overlap.
        if pairing.readers > 1, cycles >= 10 { #expect(history.readerOverlaps > 0) }
        return result
    }

    /// Confirms each documented incompatibility: the second worker does not wait while the first holds the lock.
    @Test(arguments: Pairing.all.filter { $0.expectation != .works })
    func incompatiblePairingOverlapsOrFails(_ pairing: Pairing) async throws {
        let result = try await PairingRun(pairing).probe()
        switch (pairing.expectation, result.outcome) {
        case (.overlaps, .granted): #expect(result.history.overlaps == 1)
        case (.fails, .failed): break
        case (.overlaps(because: Pairing.unsafeDowngrade), .waited) where getenv("ZOOKEEPER_CLASSPATH") != nil:
            print("\(pairing.title): the second waited, using the Curator version in ZOOKEEPER_CLASSPATH")
        default:
            Issue.record(
                "\(pairing.title): expected \(pairing.expectation), but got \(String(describing: result.outcome))")
        }
        InteropTable.add(pairing, result)
    }

    /// Validates the test method: without a lock, updates are lost and the checks detect it.
    @Test func lostUpdatesAreDetectedWithoutALock() async throws {
        let result = try await PairingRun(.unlocked).contend(contenders: Self.contenders, cycles: Self.cycles)
        #expect(result.history.updates == 2 * Self.contenders * Self.cycles)
        #expect(result.counter < result.history.updates)
        #expect(result.history.overlaps > 0)
        print("without a lock: \(result.history.updates - result.counter) of \(result.history.updates) updates lost")
    }
}
