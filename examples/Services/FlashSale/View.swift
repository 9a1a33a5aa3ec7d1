import ServiceLifecycle
import Synchronization
import ZooKeeper
import ZooKeeperLocks

/// A snapshot of everything that the page shows.
struct View: Codable, Equatable, Sendable {
    /// A buyer that holds or waits for a shelf's lock.
    struct Buyer: Codable, Equatable, Sendable {
        /// The name of the znode, which is unique to each acquisition.
        var id: String
        var name: String
    }

    /// A shelf and its queue.
    struct Shelf: Codable, Equatable, Sendable {
        var path: String
        /// The front of the queue, in order. The first buyer holds the lock.
        var queue: [Buyer] = []
        /// The number of further waiters that are not listed.
        var more = 0
    }

    var pieces: Int
    var usesLock: Bool
    var instance: Int
    var figures = Store.Totals(left: 0, reserved: 0, expired: 0, paid: 0, refused: 0)
    var shelves: [Shelf] = []

    /// The maximum number of buyers shown for each queue.
    static let longest = 12

    /// Returns a stream of the current snapshot followed by one for each change, at most five per second.
    static func changes(of shop: Shop) -> AsyncStream<View> {
        AsyncStream { continuation in
            let task = Task {
                await cancelWhenGracefulShutdown { try? await watch(shop, continuation) }
                continuation.finish()
            }
            continuation.onTermination = { _ in task.cancel() }
        }
    }

    private static func watch(_ shop: Shop, _ continuation: AsyncStream<View>.Continuation) async throws {
        let paths = try shop.paths()
        let cache = ShelfCache(paths.map { Shelf(path: $0.string) })
        try await withThrowingTaskGroup(of: Void.self) { group in
            for (number, path) in paths.enumerated() {
                group.addTask {
                    for try await queue in shop.client.queueChanges(of: path) {
                        cache.put(Shelf(queue), at: number)
                        try await Task.sleep(for: pause)
                    }
                }
            }
            group.addTask {
                var last: (view: View, sent: ContinuousClock.Instant)?
                while true {
                    var view = View(pieces: shop.sale.pieces, usesLock: shop.sale.usesLock, instance: shop.instance)
                    view.figures = try await shop.store.totals()
                    view.shelves = cache.shelves
                    // Send even if nothing has changed, because only a failed write reveals that the page was closed.
                    if view != last?.view || last.map({ .now - $0.sent > .seconds(10) }) ?? true {
                        continuation.yield(view)
                        last = (view, .now)
                    }
                    try await Task.sleep(for: pause)
                }
            }
            try await group.next()
            group.cancelAll()
        }
    }

    private static let pause = Duration.milliseconds(200)
}

/// The latest known state of each queue.
private final class ShelfCache: Sendable {
    private let state: Mutex<[View.Shelf]>

    init(_ shelves: [View.Shelf]) { state = Mutex(shelves) }

    var shelves: [View.Shelf] { state.withLock { $0 } }
    func put(_ shelf: View.Shelf, at number: Int) { state.withLock { $0[number] = shelf } }
}

extension View.Shelf {
    init(_ queue: QueueSnapshot) {
        path = queue.path.string
        self.queue = queue.entries.prefix(View.longest).map {
            View.Buyer(id: String($0.node.name), name: $0.owner?.label ?? "somebody")
        }
        more = max(0, queue.entries.count - View.longest)
    }
}
