import Glibc
import Logging
import ZooKeeper

/// A helper process that tests can kill or run in a queue alongside other contenders.
///
///     test-worker permits SERVERS FILE SESSION-TIMEOUT-MS PERMITS CONTENDERS END-MS
///     test-worker turns   SERVERS FILE SESSION-TIMEOUT-MS TASKS ROUNDS MAX-CONSECUTIVE LINGER-MS
///     test-worker claim   SERVERS FILE SESSION-TIMEOUT-MS NUMBER WORKERS ITEMS BATCH MS-PER-ITEM PAUSE-AFTER
///     test-worker share   SERVERS FILE SESSION-TIMEOUT-MS COUNT
///     test-worker once    SERVERS FILE SESSION-TIMEOUT-MS COMPUTATION-MS START-MS
///     test-worker job     SERVERS FILE SESSION-TIMEOUT-MS PERIOD-MS CLOCK-OFFSET-MS CRASH-EVERY
///     test-worker nested  SERVERS FILE SESSION-TIMEOUT-MS OUTER-KEY INNER-KEY
///     test-worker hold    SERVERS SESSION-FILE SESSION-TIMEOUT-MS CHILD
///     test-worker watchdog SERVERS FILE SESSION-TIMEOUT-MS SCENARIO
///
/// `FILE` is the log that all processes of a test write to. `END-MS` and `START-MS` are instants on the clock shared by
/// all processes on the machine; see ``ThisProcess/bootTime``.
@main enum TestWorker {
    private static let kinds: [String: any Work.Type] = [
        "permits": PermitWork.self, "turns": TurnWork.self, "claim": ClaimingWork.self, "once": OnceWork.self,
        "job": ScheduledWork.self, "share": SharedWork.self,
        "nested": NestedWork.self, "hold": HoldingWork.self, "watchdog": WatchdogWork.self,
    ]

    static func main() async throws {
        let arguments = CommandLine.arguments
        guard arguments.count > 4, let kind = kinds[arguments[1]], let timeout = Int(arguments[4]),
            let work = kind.init(file: arguments[3], numbers: arguments[5...].compactMap { Int($0) })
        else { exit(64) }
        var configuration = ZooKeeperClient.Configuration(servers: arguments[2])
        configuration.logger.logLevel = .critical
        configuration.sessionTimeout = .milliseconds(timeout)
        work.configure(&configuration)
        try await ZooKeeperClient.with(configuration) { client in try await work.run(client) }
    }
}

/// The workload that a process runs until it finishes or is killed.
protocol Work: Sendable {
    /// - Parameter numbers: The remaining command-line arguments. The initializer fails if they do not match what the
    ///   workload expects.
    init?(file: String, numbers: [Int])

    func configure(_ configuration: inout ZooKeeperClient.Configuration)

    func run(_ client: ZooKeeperClient) async throws
}

extension Work {
    func configure(_ configuration: inout ZooKeeperClient.Configuration) {}
}
