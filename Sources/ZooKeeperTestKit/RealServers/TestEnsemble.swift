#if Tools && canImport(Glibc)
import ZooKeeper

/// An ensemble of real ZooKeeper servers for tests. Each server runs as a child process with its own directory.
///
/// ```swift
/// try await TestEnsemble.with { ensemble in
///     // connect to ensemble.connectString
///     try await ensemble.leader().kill()
/// }
/// ```
///
/// All members listen on free ports on 127.0.0.1. The ports stay reserved as long as this object exists and do not
/// change when a member restarts. As with `TestServer`, the members are always shut down and their directories removed.
///
/// All methods may be called from any task.
public final class TestEnsemble: Sendable {
    /// The members, ordered by member number.
    ///
    /// Each member can be killed, paused, stopped and restarted individually. Calling `restart` on a member waits, for
    /// up to its start timeout, until it is serving as part of a quorum. If too many other members are down, the call
    /// throws `notReady` and leaves the member stopped. To start several members together, use ``start()``.
    public let members: [TestServer]
    let configuration: Configuration
    /// Retained to keep the members' ports reserved.
    private let ports: QuorumPorts

    /// Prepares the directories and ports without starting any server. Call `end` to clean up.
    ///
    /// - Parameter route: Returns the address that one member uses to connect to another.
    init(
        _ size: Int,
        _ configuration: Configuration,
        environment: [String: String],
        route: @escaping QuorumPorts.Route = { _, _, direct in direct }
    ) async throws(TestKitError) {
        try configuration.validate(size: size)
        self.configuration = configuration
        ports = try QuorumPorts(members: size, route: route)
        var members: [TestServer] = []
        for number in 1...size {
            do throws(TestKitError) {
                let membership = ports.membership(of: number, configuration)
                members.append(
                    try await TestServer(configuration.memberWithSmallHeap, membership, environment: environment)
                )
            } catch {
                for member in members { try? await member.end() }
                throw error
            }
        }
        self.members = members
    }

    /// The connect string listing all members, such as `127.0.0.1:12345,127.0.0.1:12346,127.0.0.1:12347`.
    public var connectString: String { members.map(\.connectString).joined(separator: ",") }
    /// The length of a tick on every member.
    public var tickTime: Duration { configuration.tickTime }

    /// Starts an ensemble, runs `body` once all members are serving, and always shuts the ensemble down afterwards.
    ///
    /// By the time this method returns or throws, all servers have exited and their directories have been removed.
    /// Cancelling the task aborts a startup that is in progress. Once `body` is running, it must handle cancellation
    /// itself.
    ///
    /// - Parameters:
    ///   - size: The number of members, 2 to 9.
    ///   - configuration: The configuration of the members.
    ///   - isolation: The actor on which `body` runs.
    ///   - body: The closure that uses the ensemble. Do not use the ensemble or its members after it returns.
    /// - Returns: The value returned by `body`.
    /// - Throws: Any error thrown by `body`, and `TestKitError` or `CancellationError` in the same cases as
    ///   `TestServer.with`.
    public static func with<R>(
        _ size: Int = 3,
        configuration: Configuration = .init(),
        isolation: isolated (any Actor)? = #isolation,
        _ body: (TestEnsemble) async throws -> sending R
    ) async throws -> sending R {
        try await with(size, configuration: configuration, environment: nil, isolation: isolation, body)
    }

    /// Runs `body` with an ensemble whose members connect to each other at the addresses that `route` returns, such as
    /// those of proxies. `route` is called before any member starts, and is called again with new addresses if a port
    /// turns out to be taken. An `environment` replaces that of this process.
    package static func with<R>(
        _ size: Int = 3,
        configuration: Configuration = .init(),
        environment: [String: String]?,
        route: @escaping QuorumPorts.Route = { _, _, direct in direct },
        isolation: isolated (any Actor)? = #isolation,
        _ body: (TestEnsemble) async throws -> sending R
    ) async throws -> sending R {
        let environment = environment ?? EnvironmentVariables.current()
        let ensemble = try await started {
            try await TestEnsemble(size, configuration, environment: environment, route: route)
        }
        return try await ensemble.ending(after: body)
    }

    /// Concurrently starts all members that are not running, and returns once they are serving as part of a quorum.
    ///
    /// - Throws: Any error thrown by `TestServer.restart`. Some members may still be running after an error.
    public func start() async throws {
        _ = try await members.filter { !$0.isRunning }.concurrentMap { try await $0.restart() }
    }

    /// Gracefully stops all members concurrently, as `TestServer.stop` does for one.
    ///
    /// Returns once their processes have exited, even if the task is cancelled. Call ``start()`` to start them again
    /// with the same ports and data.
    public func stop() async {
        _ = await members.concurrentMap { await $0.stop() }
    }

    /// Permanently shuts down all members and removes their directories, even if the task is cancelled.
    func end() async throws(TestKitError) {
        _ = try await members.concurrentMap { member async throws(TestKitError) in try await member.end() }
    }
}
#endif
