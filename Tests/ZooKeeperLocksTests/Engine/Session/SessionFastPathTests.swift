import TestSupport
import Testing
import _ZooKeeperMutex

@testable import ZooKeeper
@testable import ZooKeeperLocks

/// Tests how a session watches the parent znodes of uncontended queues for the fast path.
@Suite struct SessionFastPathTests {
    private let path = NodePath(unchecked: "/lock")

    private func createAndDelete(_ number: Int32, at path: NodePath, _ session: Session) -> Bool {
        let isFirst = session.services.fastPaths.recordCreate(sequence: number, through: number, in: path)
        session.services.fastPaths.recordDeleteSent(sequence: number, in: path)
        session.services.fastPaths.recordDelete(
            sequence: number, in: path, of: session, deadline: .firm(after: .seconds(60)))
        return isFirst
    }

    @Test func parentIsWatchedAfterUncontendedStreak() throws {
        let transport = RecordingTransport()
        let session = try Session.connected(over: transport)
        for number in Int32(0)..<20 {
            let (expectsEmpty, isFirst) = (
                session.services.fastPaths.expectsEmptyQueue(at: path), createAndDelete(number, at: path, session)
            )
            #expect(expectsEmpty == (number > 8) && isFirst == (number > 8), "\(number)")
            guard number == 7 else { continue }
            let watch = try #require(transport.watches.first)
            #expect(watch.path == path)
            session.complete(watch.id, .success(.data([], Stat())))
        }
        #expect(transport.watches.count == 1)
        // The parent is deleted. A write to it would have the same effect.
        session.fired(transport.watches[0].watch, .deleted)
        #expect(!session.services.fastPaths.expectsEmptyQueue(at: path))
        #expect(!createAndDelete(20, at: path, session))
        session.end(.closed)
    }

    @Test func eachConnectionSetsItsOwnParentWatch() throws {
        let transport = RecordingTransport()
        let session = try Session.connected(over: transport)
        for number in Int32(0)..<10 {
            _ = createAndDelete(number, at: path, session)
            if number == 7 { session.complete(transport.watches[0].id, .success(.data([], Stat()))) }
        }
        #expect(session.services.fastPaths.expectsEmptyQueue(at: path))
        session.connectionChanged(.disconnected)
        #expect(!session.services.fastPaths.expectsEmptyQueue(at: path))
        session.connectionChanged(.connected(sessionID: 1, timeout: Session.testTimeout, server: nil))
        #expect(!createAndDelete(10, at: path, session))
        for number in Int32(11)..<30 { _ = createAndDelete(number, at: path, session) }
        try #require(transport.watches.count == 2)
        // The watch from the first connection fires on the second connection.
        session.complete(transport.watches[1].id, .success(.data([], Stat())))
        session.fired(transport.watches[0].watch, .deleted)
        _ = createAndDelete(30, at: path, session)
        #expect(!session.services.fastPaths.expectsEmptyQueue(at: path))
        session.end(.closed)
    }

    @Test func unreadableParentDisablesFastPathAndIsRarelyRetried() throws {
        let transport = RecordingTransport()
        let session = try Session.connected(over: transport)
        for number in Int32(0)..<40 {
            #expect(!session.services.fastPaths.expectsEmptyQueue(at: path))
            #expect(!createAndDelete(number, at: path, session))
            for watch in transport.watches.suffix(1) where number % 8 == 7 {
                session.complete(watch.id, .failure(TransportError(code: .notAuthorized, mayBeExecuted: false)))
            }
        }
        #expect(transport.watches.count <= 5)
        #expect(session.core.withLock { $0.watches.subscribers } == 0)
        session.end(.closed)
    }

    /// Acquires each of 3,000 locks several times.
    @Test func numberOfWatchedParentsIsLimited() throws {
        let transport = RecordingTransport()
        let session = try Session.connected(over: transport)
        for lock in 0..<3000 {
            let path = NodePath(unchecked: "/locks/\(lock)")
            for number in Int32(0)..<12 { _ = createAndDelete(number, at: path, session) }
        }
        #expect(transport.watches.count == 256)
        // Deleting a watched parent frees a slot for another parent.
        let first = transport.watches[0]
        session.complete(first.id, .success(.data([], Stat())))
        session.fired(first.watch, .deleted)
        for number in Int32(0)..<12 { _ = createAndDelete(number, at: path, session) }
        #expect(transport.watches.count == 257)
        session.end(.closed)
    }

    private func completeLastWatch(_ transport: RecordingTransport, _ session: Session) throws {
        session.complete(try #require(transport.watches.last).id, .success(.data([], Stat())))
    }

    /// When a multi-lock cannot use the fast path for all of its queues, that is not a misprediction for any of them.
    @Test func multiQueueFastPathRequiresEveryQueueToBeUncontended() throws {
        let (transport, other) = (RecordingTransport(), NodePath(unchecked: "/other"))
        let session = try Session.connected(over: transport)
        for number in Int32(0)..<10 {
            _ = createAndDelete(number, at: path, session)
            if number == 7 { try completeLastWatch(transport, session) }
        }
        #expect(session.services.fastPaths.expectsEmptyQueue(atAll: [path]))
        _ = createAndDelete(10, at: path, session)
        #expect(!session.services.fastPaths.expectsEmptyQueue(atAll: [path, other]))
        // Another contender joined and left, taking number 11. That would have doubled the required streak if `other`
        // had not prevented use of the fast path.
        for number in Int32(12)...20 { _ = createAndDelete(number, at: path, session) }
        #expect(session.services.fastPaths.expectsEmptyQueue(at: path))
        for number in Int32(0)..<10 {
            _ = createAndDelete(number, at: other, session)
            if number == 7 { try completeLastWatch(transport, session) }
        }
        #expect(session.services.fastPaths.expectsEmptyQueue(atAll: [path, other]))
        session.end(.closed)
    }

    /// Watches from earlier connections remain on paths that are never deleted. They must not cause other watches to be
    /// rejected.
    @Test func parentWatchesLeaveBudgetForOtherWatches() throws {
        let transport = RecordingTransport()
        let session = try Session.connected(over: transport)
        for connection in 0..<20 {
            for lock in 0..<100 {
                let path = NodePath(unchecked: "/" + String(repeating: "x", count: 1000) + "/\(connection)/\(lock)")
                let known = transport.watches.count
                for number in Int32(0)..<8 { _ = createAndDelete(number, at: path, session) }
                if transport.watches.count > known { try completeLastWatch(transport, session) }
            }
            session.connectionChanged(.disconnected)
            session.connectionChanged(.connected(sessionID: 1, timeout: Session.testTimeout, server: nil))
        }
        #expect(transport.watches.count > 100)
        #expect(session.core.withLock { $0.watches.bytes } < WatchTable.byteBudget / 2)
        let watch = try session.reserveWatch(on: path, by: .get) { _ in }
        session.unsubscribe(from: watch)
        session.end(.closed)
    }
}
