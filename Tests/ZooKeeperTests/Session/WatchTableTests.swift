import Testing
import _ZooKeeperMutex

@testable import ZooKeeper

@Suite struct WatchTableTests {
    private let path = NodePath(unchecked: "/locks/one")

    /// Records which handlers were called.
    private final class Calls: Sendable {
        let events = Locked<[Int]>([])

        func handler(_ number: Int) -> Session.WatchHandler {
            { _ in self.events.withLock { $0.append(number) } }
        }

        var all: [Int] { events.withLock { $0.sorted() } }
    }

    private func fire(_ table: inout WatchTable, _ id: WatchID) {
        for handler in table.allFired(id) {
            handler.notify(.success(Session.WatchNotification(kind: .deleted, name: "one")))
        }
    }

    @Test func optionalWatchesLeaveRoomForEssentialOnes() {
        var table = WatchTable(prefixLength: 1_000)
        var count = 0
        while table.insert(path: path, child: "\(count)", list: .data, isOptional: true, handler: { _ in }) != nil {
            count += 1
        }
        #expect(table.bytes > WatchTable.byteBudget / 10 * 8)
        #expect(table.insert(path: path, list: .data) { _ in } != nil)
    }

    @Test func pathIsCountedOncePerWatchList() throws {
        var table = WatchTable(prefixLength: 4)
        let first = try #require(table.insert(path: path, list: .data) { _ in })
        let bytes = table.bytes
        #expect(bytes == 4 + 4 + 10)
        let second = try #require(table.insert(path: path, list: .data) { _ in })
        #expect(first.key == second.key)
        #expect(table.bytes == bytes)
        _ = try #require(table.insert(path: path, list: .children) { _ in })
        #expect(table.bytes == 2 * bytes)
        table.recordResponse(first, failure: nil)
        table.recordResponse(second, failure: nil)
        #expect(table.allFired(first).count == 2)
        #expect(table.allFired(first).isEmpty)
        #expect(table.bytes == bytes)
    }

    @Test func childNameAndFullPathIdentifySameWatch() throws {
        var table = WatchTable(prefixLength: 4)
        let named = try #require(table.insert(path: NodePath(unchecked: "/locks"), child: "one", list: .data) { _ in })
        let whole = try #require(table.insert(path: path, list: .data) { _ in })
        #expect(named.key == whole.key)
        #expect(table.bytes == 4 + 4 + 10)
        let top = try #require(table.insert(path: .root, child: "locks", list: .data) { _ in })
        let parent = try #require(table.insert(path: NodePath(unchecked: "/locks"), list: .data) { _ in })
        #expect(top.key == parent.key)
        let root = try #require(table.insert(path: .root, list: .data) { _ in })
        #expect(Set([named.key, top.key, root.key]).count == 3)
        #expect(table.bytes == 18 + (8 + 6) + (8 + 1))
        // The composed and decomposed Unicode forms of the same letter.
        let composed = try #require(table.insert(path: .root, child: "\u{e9}", list: .data) { _ in })
        let decomposed = try #require(table.insert(path: .root, child: "e\u{301}", list: .data) { _ in })
        #expect(composed.key != decomposed.key)
        for id in [named, whole, top, parent, root, composed, decomposed] { table.withdraw(id) }
        #expect(table.count == 0)
        #expect(table.bytes == 0)
    }

    @Test func eventIsNotDeliveredToSubscriberAwaitingResponse() throws {
        var table = WatchTable(prefixLength: 0)
        let calls = Calls()
        let handler1 = calls.handler(1)
        let first = try #require(table.insert(path: path, list: .data) { handler1($0) })
        table.recordResponse(first, failure: nil)
        let handler2 = calls.handler(2)
        let second = try #require(table.insert(path: path, list: .data) { handler2($0) })
        fire(&table, first)
        #expect(calls.all == [1])
        // The response to the second subscriber's request sets the watch again, under the same key.
        table.recordResponse(second, failure: nil)
        fire(&table, second)
        #expect(calls.all == [1, 2])
        #expect(table.count == 0)
    }

    @Test func successiveSubscribersReuseOneWatch() throws {
        var table = WatchTable(prefixLength: 0)
        for _ in 0..<1000 {
            let id = try #require(table.insert(path: path, list: .data) { _ in Issue.record("unexpected event") })
            table.recordResponse(id, failure: nil)
            table.unsubscribe(id)
        }
        #expect(table.count == 1)
        let calls = Calls()
        let handler7 = calls.handler(7)
        let last = try #require(table.insert(path: path, list: .data) { handler7($0) })
        table.recordResponse(last, failure: nil)
        fire(&table, last)
        #expect(calls.all == [7])
        #expect(table.count == 0)
        #expect(table.bytes == 0)
    }

    private func join(
        _ table: inout WatchTable, _ handler: @escaping Session.WatchHandler = { _ in Issue.record("unexpected event") }
    ) throws -> (id: WatchID, progress: WatchTable.Progress) {
        let place = table.join(path: path, list: .data, handler: handler, onResponse: { _ in })
        return try #require(place)
    }

    @Test func joiningExistingWatchNeedsNoRequest() throws {
        var table = WatchTable(prefixLength: 0)
        let calls = Calls()
        let (handler1, handler2, handler3) = (calls.handler(1), calls.handler(2), calls.handler(3))
        // No request has been sent for this watch yet.
        let first = try join(&table, handler1)
        #expect(first.progress == .needsRequest)
        // The response has not arrived yet, so both subscribers share it.
        let early = try join(&table, handler2)
        #expect(early.progress == .requested)
        let notified = table.recordResponse(first.id, failure: nil)
        #expect(notified.count == 1)
        let second = try join(&table, handler3)
        #expect(second.progress == .set)
        fire(&table, first.id)
        #expect(calls.all == [1, 2, 3])
        #expect(table.count == 0)
        let late = try join(&table)
        #expect(late.progress == .needsRequest)
    }

    @Test func followerIsNotifiedWhenSharedRequestFails() throws {
        var table = WatchTable(prefixLength: 0)
        for failure in [ZooKeeperError.Code.noNode, .connectionLost] {
            let first = try #require(table.insert(path: path, list: .data) { _ in Issue.record("unexpected event") })
            let second = try join(&table)
            #expect(second.progress == .requested)
            let notified = table.recordResponse(first, failure: failure)
            #expect(notified.count == 1)
            #expect(table.count == 0)
            #expect(table.bytes == 0)
        }
    }

    @Test func followerIsNotifiedWhenSharedRequestIsNeverSent() throws {
        var table = WatchTable(prefixLength: 0)
        let first = try #require(table.insert(path: path, list: .data) { _ in })
        let second = try #require(table.insert(path: path, list: .data) { _ in })
        let third = try join(&table)
        #expect(third.progress == .requested)
        // The second request is still pending, so the follower keeps waiting.
        let early = table.withdraw(first)
        #expect(early.isEmpty)
        let notified = table.withdraw(second)
        #expect(notified.count == 1)
        #expect(table.count == 0)
    }

    @Test func unsubscribingDoesNotAffectOtherSubscribers() throws {
        var table = WatchTable(prefixLength: 0)
        let calls = Calls()
        let handler2 = calls.handler(2)
        // The subscriber that sent the request unsubscribes, but the response still arrives.
        let first = try #require(table.insert(path: path, list: .data) { _ in Issue.record("unexpected event") })
        let second = try join(&table, handler2)
        let third = try join(&table)
        table.unsubscribe(first)
        table.unsubscribe(third.id)
        let notified = table.recordResponse(first, failure: nil)
        #expect(notified.count == 2)
        fire(&table, second.id)
        #expect(calls.all == [2])
        #expect(table.count == 0)
    }

    @Test func watchFromEarlierConnectionNeedsNewRequest() throws {
        var table = WatchTable(prefixLength: 0)
        let calls = Calls()
        let (handler1, handler2, handler3) = (calls.handler(1), calls.handler(2), calls.handler(3))
        let first = try #require(table.insert(path: path, list: .data) { handler1($0) })
        table.recordResponse(first, failure: nil)
        table.connectionChanged()
        let second = try join(&table, handler2)
        #expect(second.progress == .needsRequest)
        table.recordResponse(second.id, failure: nil)
        let third = try join(&table, handler3)
        #expect(third.progress == .set)
        fire(&table, first)
        #expect(calls.all == [1, 2, 3])
        #expect(table.count == 0)
    }

    @Test func watchesInDifferentListsAreNotShared() throws {
        var table = WatchTable(prefixLength: 0)
        let exists = try #require(table.insert(path: path, list: .exists) { _ in })
        table.recordResponse(exists, failure: nil)
        let get = try join(&table)
        #expect(get.progress == .needsRequest)
    }

    @Test func unsubscribedWatchUsesBudgetUntilItFires() throws {
        var table = WatchTable(prefixLength: 0)
        let id = try #require(table.insert(path: path, list: .data) { _ in Issue.record("unexpected event") })
        table.unsubscribe(id)
        table.recordResponse(id, failure: nil)
        #expect(table.bytes > 0)
        fire(&table, id)
        #expect(table.bytes == 0)
    }

    @Test func onlyWatchesThatAreSetAndHaveNoSubscribersAreUnused() throws {
        var table = WatchTable(prefixLength: 0)
        let ids = try (0..<4).map { number in
            try #require(table.insert(path: .root, child: "n\(number)", list: .exists) { _ in })
        }
        // The request for the last watch is still pending.
        for id in ids.dropLast() { table.recordResponse(id, failure: .noNode) }
        for id in ids.dropFirst() { table.unsubscribe(id) }
        #expect(table.unused(atMost: 1).count == 1)
        let unused = table.unused(atMost: 100)
        #expect(Set(unused.map(\.path.string)) == ["/n1", "/n2"])
        table.remove(unused)
        #expect(table.count == 2)
        let again = try #require(table.insert(path: .root, child: "n1", list: .exists) { _ in })
        #expect(again.key != ids[1].key)
    }

    @Test func withdrawnWatchUsesNoBudget() throws {
        var table = WatchTable(prefixLength: 0)
        let id = try #require(table.insert(path: path, list: .data) { _ in })
        table.withdraw(id)
        #expect(table.count == 0)
        #expect(table.bytes == 0)
    }

    @Test func failedRequestSetsNoWatchExceptExistsOnMissingNode() throws {
        var table = WatchTable(prefixLength: 0)
        let get = try #require(table.insert(path: path, list: .data) { _ in })
        let exists = try #require(table.insert(path: path, list: .exists) { _ in })
        let forbidden = try #require(table.insert(path: path, list: .children) { _ in })
        table.recordResponse(get, failure: .noNode)
        table.recordResponse(exists, failure: .noNode)
        table.recordResponse(forbidden, failure: .notAuthorized)
        #expect(table.count == 1)
        #expect(table.allFired(exists).count == 1)
        #expect(table.count == 0)
    }

    @Test func watchExceedingBudgetIsRejected() async {
        var table = WatchTable(prefixLength: 0)
        var count = 0
        while table.insert(
            path: NodePath(unchecked: "/locks/a-rather-long-name/\(count)"), list: .data, handler: { _ in })
            != nil
        {
            count += 1
            // Yield so that other tests can use the thread.
            if count.isMultiple(of: 1000) { await Task.yield() }
        }
        #expect(table.bytes <= WatchTable.byteBudget)
        #expect(count > 10_000)
        // A watch that does not grow the packet is still accepted.
        #expect(table.insert(path: NodePath(unchecked: "/locks/a-rather-long-name/0"), list: .data) { _ in } != nil)
        #expect(table.removeAll().count == count + 1)
        #expect(table.count == 0)
    }
}

extension WatchTable {
    fileprivate mutating func allFired(_ id: WatchID) -> [Handler] {
        guard let notified = fired(id) else { return [] }
        return (notified.first.map { [$0] } ?? []) + notified.others
    }
}
