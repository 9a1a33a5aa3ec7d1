import ServiceLifecycle
import Synchronization
import ZooKeeper
import ZooKeeperLocks

/// What the page shows at one moment.
struct View: Codable, Equatable, Sendable {
    /// One that holds the lock of a shelf, or waits for it.
    struct Buyer: Codable, Equatable, Sendable {
        /// The name of the znode, which is new for each wait.
        var id: String
        var name: String
    }

    /// A shelf and its queue.
    struct Shelf: Codable, Equatable, Sendable {
        var path: String
        /// The first ones, in the order in which they are served; the first of all holds the lock.
        var queue: [Buyer] = []
        /// How many more wait behind them.
        var more = 0
    }

    var pieces: Int
    var usesLock: Bool
    var instance: Int
    var figures = Store.Figures(left: 0, reserved: 0, expired: 0, paid: 0, refused: 0)
    var shelves: [Shelf] = []

    /// How many of each queue are shown.
    static let longest = 12

    /// The views of one who looks on: the current one, then one after each change, up to five in a second.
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
        let board = Board(paths.map { Shelf(path: $0.string) })
        try await withThrowingTaskGroup(of: Void.self) { group in
            for (number, path) in paths.enumerated() {
                group.addTask {
                    for try await queue in shop.client.queueChanges(of: path) {
                        board.put(Shelf(queue), at: number)
                        try await Task.sleep(for: pause)
                    }
                }
            }
            group.addTask {
                var last: (view: View, sent: ContinuousClock.Instant)?
                while true {
                    var view = View(pieces: shop.sale.pieces, usesLock: shop.sale.usesLock, instance: shop.instance)
                    view.figures = try await shop.store.figures()
                    view.shelves = board.shelves
                    // Also when nothing happens, since only a failed write tells that the page is gone.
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

/// The queues as they were seen last.
private final class Board: Sendable {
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
