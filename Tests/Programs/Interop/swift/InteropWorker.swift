import Glibc
import Logging
import ZooKeeper
import ZooKeeperLocks

/// A worker process that runs this package's recipes. ../README.md describes its arguments and behaviour.
///
///     interop-worker NAME SERVERS ROOT WITNESS CONTENDERS CYCLES HOLD RECIPE NAMING
///
/// With fewer arguments, it runs a ``OneShotCommand``.
@main struct InteropWorker {
    enum Recipe: String {
        case lock
        case readWrite = "read-write"
        case read
        /// Each writer downgrades to a read lock before releasing.
        case downgrade
        case semaphore
        /// Holds one to three of six permits for a random time, up to the hold time.
        case weighted
        case election
        /// Acquires the lock and a second lock atomically.
        case multi
        /// One of several stripes.
        case stripe
        /// One key of a keyed lock. The first release has no keyed locks.
        case key
        /// Claims a batch that contains a single item.
        case claim
        /// Takes no lock, to verify that the tests detect the resulting violations.
        case none
    }

    struct UsageError: Error {}

    /// The number of permits of the weighted semaphore.
    static let sharedPermits = 6

    let path: NodePath
    let counter: NodePath
    let eventLog: EventLog
    /// How long to hold the lock. If `nil`, the worker holds it until it is told to continue.
    let hold: Duration?
    let recipe: Recipe
    let naming: ContenderNaming

    static func main() async {
        do {
            try await start(CommandLine.arguments)
        } catch {
            print(error, to: STDERR_FILENO)
            exit(1)
        }
    }

    private static func start(_ arguments: [String]) async throws {
        if let command = OneShotCommand(arguments) { return try await command.run() }
        guard arguments.count == 10, let contenders = Int(arguments[5]), let cycles = Int(arguments[6]),
            let eventLog = EventLog(file: arguments[4], name: arguments[1]),
            let recipe = Recipe(rawValue: arguments[8]),
            let naming = ContenderNaming.allCases.first(where: { "\($0)" == arguments[9] })
        else { throw UsageError() }
        let worker = InteropWorker(
            path: try NodePath("\(arguments[3])/lock"), counter: try NodePath("\(arguments[3])/counter"),
            eventLog: eventLog, hold: Int(arguments[7]).map { .milliseconds($0) }, recipe: recipe, naming: naming)
        let configuration = configuration(servers: arguments[2])
        try await ZooKeeperClient.with(configuration) { first in
            try await ZooKeeperClient.with(configuration) { second in
                await reportAndWait("ready")
                try await withThrowingTaskGroup { group in
                    for number in 0..<contenders {
                        group.addTask {
                            try await worker.contend(number, number % 2 == 0 ? first : second, cycles: cycles)
                        }
                    }
                    try await group.waitForAll()
                }
                // Keep the sessions open until the test has inspected the queue, because closing them would delete any
                // leftover znodes.
                await reportAndWait("done")
            }
        }
    }

    static func configuration(servers: String) -> ZooKeeperClient.Configuration {
        var configuration = ZooKeeperClient.Configuration(servers: servers)
        configuration.logger.logLevel = .critical
        configuration.sessionTimeout = .seconds(10)
        return configuration
    }

    private static func print(_ text: Any, to descriptor: Int32) {
        _ = "\(text)\n".withCString { write(descriptor, $0, strlen($0)) }
    }

    /// Prints `state` and waits for a line on standard input, or for the end of input. This blocks the main thread,
    /// which has no other work.
    ///
    /// - Returns: `false` at the end of input.
    @discardableResult @MainActor static func reportAndWait(_ state: String) -> Bool {
        print(state, to: STDOUT_FILENO)
        return readLine() != nil
    }

    private func contend(_ number: Int, _ client: ZooKeeperClient, cycles: Int) async throws {
        for cycle in 0..<cycles {
            try await self.cycle(client, number: number, writes: (number + cycle) % 3 == 0)
            // Add jitter so that the contenders do not always re-enter in the same order.
            try await Task.sleep(for: .milliseconds(Int.random(in: 0..<10)))
        }
    }

    private func cycle(_ client: ZooKeeperClient, number: Int, writes: Bool) async throws {
        var options = DistributedLock.Options()
        options.naming = naming
        switch recipe {
        case .lock:
            let lock = try DistributedLock(path, client: client, options: options)
            try await lock.withLock { lease in try await increment(client, lease) }
        case .readWrite, .read, .downgrade:
            let lock = try DistributedReadWriteLock(path, client: client, options: options)
            guard writes, recipe != .read else {
                return try await lock.readLock.withLock { lease in try await observe(client, lease) }
            }
            try await lock.writeLock.withLock { lease in
                try await increment(client, lease)
                guard recipe == .downgrade else { return }
                try await lease.downgrade()
                try await observe(client, lease)
            }
        case .semaphore:
            let semaphore = try DistributedSemaphore(path, permits: 1, client: client)
            try await semaphore.withPermits { lease in try await increment(client, lease) }
        case .weighted:
            let semaphore = try DistributedSemaphore(path, permits: Self.sharedPermits, client: client)
            try await semaphore.withPermits([1, 1, 1, 2, 3].randomElement() ?? 1) { lease in
                let node = String(lease.node.name)
                eventLog.begin(.shared, node, lease.fencingToken)
                try await Task.sleep(for: (hold ?? .zero) * Double.random(in: 0...1))
                eventLog.end(.shared, node, from: 0, to: 0)
            }
        case .election:
            let election = try LeaderElection(path, client: client)
            try await election.withLeadership { lease in try await increment(client, lease) }
        case .multi:
            let lock = try MultiLock([path, try NodePath("\(path)-2")], client: client, options: options)
            try await lock.withLocks { lease in try await increment(client, lease) }
        case .stripe:
            let lock = try StripedLock(path, stripes: 8, client: client, options: options)
            try await lock.withLock("row") { lease in try await increment(client, lease) }
        case .key:
            #if WITHOUT_SCHEDULED_JOBS
            throw UsageError()
            #else
            let locks = try KeyedLock(path, client: client, options: options)
            try await locks.withLock("orders/é 1") { lease in try await increment(client, lease) }
            #endif
        case .claim:
            let claims = try BatchClaim(path, client: client)
            while true {
                let isMine = try await claims.withBatch(of: ["a", "row", "b"], upTo: 3) { batch in
                    guard let item = batch.items.first(where: { $0.id == "row" }) else { return false }
                    try await increment(client, item.id, item.fencingToken)
                    return true
                }
                if isMine { return }
                // There is no notification when an item becomes available, so poll.
                try await Task.sleep(for: .milliseconds(2))
            }
        case .none:
            try await increment(client, "none-\(number)")
        }
    }

    private func increment(_ client: ZooKeeperClient, _ lease: Lease) async throws {
        try await increment(client, String(lease.node.name), lease.fencingToken)
    }

    /// Increments the counter non-atomically, so that an update is lost if another worker does the same concurrently.
    private func increment(_ client: ZooKeeperClient, _ node: String, _ token: FencingToken? = nil) async throws {
        eventLog.begin(.alone, node, token)
        let value = try await value(client)
        try await pause()
        _ = try await client.set(counter, data: Array("\(value + 1)".utf8))
        eventLog.end(.alone, node, from: value, to: value + 1)
    }

    private func observe(_ client: ZooKeeperClient, _ lease: Lease) async throws {
        let node = String(lease.node.name)
        eventLog.begin(.shared, node, lease.fencingToken)
        let before = try await value(client)
        try await pause()
        eventLog.end(.shared, node, from: before, to: try await value(client))
    }

    private func value(_ client: ZooKeeperClient) async throws -> Int {
        let text = String(decoding: try await client.get(counter).data, as: UTF8.self)
        guard let value = Int(text) else { throw UsageError() }
        return value
    }

    private func pause() async throws {
        if let hold {
            try await Task.sleep(for: hold)
        } else {
            await Self.reportAndWait("holding")
        }
    }
}
