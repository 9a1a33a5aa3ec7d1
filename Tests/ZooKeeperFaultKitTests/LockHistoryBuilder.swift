import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

@testable import ZooKeeperFaultKit

/// Builds a lock history, with times given in milliseconds.
struct LockHistoryBuilder {
    typealias Contender = LockHistory.Contender

    let start = ContinuousClock.now
    private(set) var history = LockHistory()

    func at(_ milliseconds: Int) -> ContinuousClock.Instant { start + .milliseconds(milliseconds) }

    func node(_ contender: Contender) throws -> NodePath { try NodePath("/lock/\(contender)") }

    mutating func record(_ milliseconds: Int, _ kind: LockHistory.Kind) {
        history.add(kind, at: at(milliseconds))
    }

    /// Records that the contender requests the lock and joins the queue. Its znode is observed 1 ms later.
    mutating func enters(_ contender: Contender, _ czxid: Int64, at milliseconds: Int) throws {
        record(milliseconds, .asked(contender))
        record(milliseconds, .entered(contender, node: try node(contender), czxid: czxid))
        record(milliseconds + 1, .nodeCreated(try node(contender)))
    }

    mutating func granted(_ contender: Contender, _ token: Int64, at milliseconds: Int, until end: Int? = nil) {
        record(
            milliseconds,
            .granted(contender, token: FencingToken(rawValue: token), validUntil: end.map { at($0) }))
    }

    mutating func deleted(_ contender: Contender, at milliseconds: Int) throws {
        record(milliseconds, .nodeDeleted(try node(contender)))
    }

    /// Records that the body ends and the lock is released. The znode's deletion is observed 2 ms later.
    mutating func releases(_ contender: Contender, at milliseconds: Int) throws {
        record(milliseconds, .bodyEnded(contender))
        record(milliseconds, .released(contender))
        try deleted(contender, at: milliseconds + 2)
    }

    mutating func write(_ token: Int64, accepted: Bool, at milliseconds: Int) {
        record(milliseconds, .write(token: FencingToken(rawValue: token), accepted: accepted))
    }
}

/// Builds a history and returns the checker's verdict on it.
func verdict(
    by checker: HistoryChecker = .init(), _ build: (inout LockHistoryBuilder) throws -> Void
) rethrows -> HistoryVerdict {
    var builder = LockHistoryBuilder()
    try build(&builder)
    let verdict = checker.verdict(on: builder.history)
    // The verdict must not depend on the recording order, except among events at the same instant.
    var shuffled = LockHistory()
    var generator = SeededGenerator(seed: 3)
    let eventsByInstant = Dictionary(grouping: builder.history.events, by: \.instant)
    for instant in eventsByInstant.keys.shuffled(using: &generator) {
        for event in eventsByInstant[instant] ?? [] { shuffled.add(event.kind, at: event.instant) }
    }
    #expect(checker.verdict(on: shuffled) == verdict)
    return verdict
}
