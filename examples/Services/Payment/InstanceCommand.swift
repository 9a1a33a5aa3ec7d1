import ArgumentParser
import ExampleSupport
import Synchronization
import ZooKeeper
import ZooKeeperLocks

/// Runs one instance in a child process. It handles every message, in random order.
struct InstanceCommand: AsyncParsableCommand, Sendable {
    static let configuration = CommandConfiguration(commandName: "instance", shouldDisplay: false)

    @Argument(transform: InstanceAssignment.init(argument:))
    var assignment: InstanceAssignment

    /// The number of messages handled concurrently.
    private static let concurrency = 16

    func run() async throws {
        exitWithParent()
        let assignment = assignment
        try await untilInterrupted {
            let services = try Services(assignment.environment)
            try await ZooKeeperClient.with(assignment.environment.configuration("payment")) { client in
                let processor = OrderProcessor(
                    locks: try client.keyedLock("/payment"), services: services, usesLocks: assignment.usesLocks)
                let slowest = try await handle(Order.all(payments: assignment.payments).shuffled(), at: processor)
                try sendToParent(Message.finished(slowestTransfer: slowest / .seconds(1)))
            }
            try await untilCancelled()
        }
    }

    /// Returns how long the slowest transfer took.
    private func handle(_ orders: [Order], at processor: OrderProcessor) async throws -> Duration {
        let queue = OrderQueue(orders)
        return try await withThrowingTaskGroup(of: Duration.self) { group in
            for _ in 0..<Self.concurrency {
                group.addTask {
                    var slowest = Duration.zero
                    while let order = queue.next() {
                        let start = ContinuousClock.now
                        try await processor.handle(order)
                        if case .transfer = order { slowest = max(slowest, .now - start) }
                        let handled = queue.handled()
                        if handled % 10 == 0 { try sendToParent(Message.handled(handled)) }
                    }
                    return slowest
                }
            }
            return try await group.reduce(.zero, max)
        }
    }
}

/// The messages that have not been handled yet.
private final class OrderQueue: Sendable {
    private let state: Mutex<(rest: ArraySlice<Order>, handled: Int)>

    init(_ orders: [Order]) { state = Mutex((orders[...], 0)) }

    func next() -> Order? { state.withLock { $0.rest.popFirst() } }

    /// Counts one more message as handled, and returns the total.
    func handled() -> Int {
        state.withLock { state in
            state.handled += 1
            return state.handled
        }
    }
}
