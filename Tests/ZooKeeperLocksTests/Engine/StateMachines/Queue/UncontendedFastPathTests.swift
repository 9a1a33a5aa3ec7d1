import Testing

@testable import ZooKeeper
@testable import ZooKeeperLocks

/// Tests when a session can infer from sequence numbers that it is first in an uncontended queue.
@Suite struct UncontendedFastPathTests {
    /// Creates and deletes a child with sequence number `number`, and returns whether it was known to be first.
    private func createAndDelete(_ number: Int32, _ fastPath: inout UncontendedFastPath) -> Bool {
        let isFirst = fastPath.recordCreate(sequence: number, through: number)
        fastPath.recordDeleteSent(sequence: number)
        fastPath.recordDelete(sequence: number)
        return isFirst
    }

    /// Returns the state after uncontended acquisitions with these sequence numbers. The parent watch is set as soon as
    /// it is requested.
    private func fastPath(after numbers: ClosedRange<Int32>) -> UncontendedFastPath {
        var fastPath = UncontendedFastPath()
        for number in numbers {
            _ = createAndDelete(number, &fastPath)
            if let attempt = fastPath.requestWatchIfNeeded() { fastPath.recordWatchSet(attempt) }
        }
        return fastPath
    }

    /// Runs the mutating `body` outside the `#expect` macro, then checks its result.
    private func expect(
        _ expected: Bool, _ fastPath: inout UncontendedFastPath, at location: SourceLocation = #_sourceLocation,
        _ body: (inout UncontendedFastPath) -> Bool
    ) {
        let result = body(&fastPath)
        #expect(result == expected, sourceLocation: location)
    }

    @Test func fastPathIsUsedAfterUncontendedStreak() {
        var fastPath = UncontendedFastPath()
        var fastPathNumbers: [Int32] = []
        for number in Int32(0)..<20 {
            if fastPath.useIfAvailable() { fastPathNumbers.append(number) }
            let isFirst = createAndDelete(number, &fastPath)
            if fastPath.isWatched { #expect(isFirst == (number > 8)) } else { #expect(!isFirst) }
            if let attempt = fastPath.requestWatchIfNeeded() {
                #expect(number == 7)
                fastPath.recordWatchSet(attempt)
            }
        }
        // The fast path needs nine children, for a streak of eight. The parent must be watched while one of them
        // exists.
        #expect(fastPathNumbers == Array(9..<20))
    }

    @Test func sequenceGapRevealsAnotherContender() {
        var fastPath = fastPath(after: 0...20)
        expect(true, &fastPath) { $0.useIfAvailable() }
        expect(false, &fastPath) { $0.recordCreate(sequence: 22, through: 22) }
    }

    /// After a misprediction, the fast path requires a streak that is twice as long.
    @Test func mispredictionDoublesRequiredStreak() {
        var fastPath = fastPath(after: 0...20)
        expect(true, &fastPath) { $0.useIfAvailable() }
        _ = createAndDelete(22, &fastPath)
        for number in Int32(23)...37 {
            expect(false, &fastPath) { $0.useIfAvailable() }
            // Consecutive sequence numbers still show that the child is first, even when the fast path was not used.
            expect(true, &fastPath) { createAndDelete(number, &$0) }
        }
        _ = createAndDelete(38, &fastPath)
        expect(true, &fastPath) { $0.useIfAvailable() }
    }

    @Test func longStreakLowersRequiredStreak() {
        var fastPath = fastPath(after: 0...20)
        expect(true, &fastPath) { $0.useIfAvailable() }
        for number in Int32(22)...90 { _ = createAndDelete(number, &fastPath) }
        // Another contender joins, but the fast path was not in use, so this is not a misprediction.
        _ = createAndDelete(100, &fastPath)
        for number in Int32(101)...107 { _ = createAndDelete(number, &fastPath) }
        expect(false, &fastPath) { $0.useIfAvailable() }
        _ = createAndDelete(108, &fastPath)
        expect(true, &fastPath) { $0.useIfAvailable() }
    }

    @Test func fastPathRequiresPreviousChildToBeDeleted() {
        var fastPath = fastPath(after: 0...20)
        _ = fastPath.recordCreate(sequence: 21, through: 21)
        expect(false, &fastPath) { $0.useIfAvailable() }
        expect(false, &fastPath) { $0.recordCreate(sequence: 22, through: 22) }
        // Delete the older of the two children, which is no longer the latest.
        fastPath.recordDeleteSent(sequence: 21)
        fastPath.recordDelete(sequence: 21)
        expect(false, &fastPath) { $0.useIfAvailable() }
        expect(false, &fastPath) { $0.recordCreate(sequence: 23, through: 23) }
    }

    /// The servers process the delete before the next create. Whether it succeeded is known once both responses arrive.
    @Test func pendingDeleteAllowsFastPath() {
        var fastPath = fastPath(after: 0...20)
        _ = fastPath.recordCreate(sequence: 21, through: 21)
        fastPath.recordDeleteSent(sequence: 21)
        expect(true, &fastPath) { $0.useIfAvailable() }
        var failed = fastPath
        fastPath.recordDelete(sequence: 21)
        expect(true, &fastPath) { $0.recordCreate(sequence: 22, through: 22) }
        expect(false, &failed) { $0.recordCreate(sequence: 22, through: 22) }
    }

    @Test func fastPathSupportsSeveralChildrenPerAcquisition() {
        var fastPath = UncontendedFastPath()
        for number in stride(from: Int32(0), to: 40, by: 2) {
            let isFirst = fastPath.recordCreate(sequence: number, through: number + 1)
            fastPath.recordDelete(sequence: number + 1)
            if let attempt = fastPath.requestWatchIfNeeded() { fastPath.recordWatchSet(attempt) }
            #expect(isFirst == (number > 16), "\(number)")
        }
    }

    @Test func parentChangeResetsFastPath() {
        var fastPath = fastPath(after: 0...20)
        let attempt = fastPath.requestWatchIfNeeded()
        #expect(attempt == nil)
        fastPath.recordWatchEnded(1)
        #expect(!fastPath.isWatched)
        expect(false, &fastPath) { $0.useIfAvailable() }
        // This is exactly the number that would have come next under the old parent.
        expect(false, &fastPath) { $0.recordCreate(sequence: 21, through: 21) }
    }

    @Test func parentChangeDuringCreateInvalidatesFastPath() {
        var fastPath = fastPath(after: 0...20)
        expect(true, &fastPath) { $0.useIfAvailable() }
        fastPath.recordWatchEnded(1)
        expect(false, &fastPath) { $0.recordCreate(sequence: 21, through: 21) }
    }

    @Test func disconnectResetsFastPath() {
        var fastPath = fastPath(after: 0...20)
        fastPath.disconnected()
        #expect(!fastPath.isWatched)
        expect(false, &fastPath) { $0.useIfAvailable() }
        // Events for the previous connection's watch must not affect the new connection's watch.
        for number in Int32(21)...35 {
            _ = createAndDelete(number, &fastPath)
            if let attempt = fastPath.requestWatchIfNeeded() {
                fastPath.recordWatchEnded(attempt - 1)
                fastPath.recordWatchSet(attempt - 1)
                expect(false, &fastPath) { $0.useIfAvailable() }
                fastPath.recordWatchSet(attempt)
            }
        }
        fastPath.recordWatchEnded(1)
        #expect(fastPath.isWatched)
        expect(true, &fastPath) { $0.useIfAvailable() }
    }

    /// A watch that was set after the previous child was deleted could be on a parent that has since been recreated.
    @Test func watchMustBeSetWhilePreviousChildExists() {
        var fastPath = UncontendedFastPath()
        for number in Int32(0)...8 { _ = createAndDelete(number, &fastPath) }
        let attempt = fastPath.requestWatchIfNeeded()
        #expect(attempt == 1)
        fastPath.recordWatchSet(1)
        expect(false, &fastPath) { $0.useIfAvailable() }
        expect(false, &fastPath) { $0.recordCreate(sequence: 9, through: 9) }
        fastPath.recordDelete(sequence: 9)
        expect(true, &fastPath) { $0.useIfAvailable() }
        expect(true, &fastPath) { $0.recordCreate(sequence: 10, through: 10) }
    }

    @Test func sequenceOverflowIsNotConsecutive() {
        var fastPath = fastPath(after: (Int32.max - 20)...Int32.max)
        expect(false, &fastPath) { $0.recordCreate(sequence: .max, through: .max) }
        expect(false, &fastPath) { $0.recordCreate(sequence: .min, through: .min) }
    }
}
