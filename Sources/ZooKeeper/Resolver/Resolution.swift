import _ZooKeeperMutex

/// One attempt to resolve a list of servers. It is usable as soon as any server has an address.
final class Resolution: Sendable {
    typealias Results = [ConnectString.Server: HostResolver.LookupResult]

    private let servers: [ConnectString.Server]
    private let lookups: HostLookups
    private let onResult: @Sendable (Results) -> Void
    private let state = Locked(Results())
    /// Opened once for each lookup result.
    private let progress = Latch()

    /// - Parameter onResult: Receives each result, including those that arrive after ``run(grace:while:)`` has returned.
    init(_ servers: [ConnectString.Server], _ lookups: HostLookups, onResult: @escaping @Sendable (Results) -> Void) {
        self.servers = servers
        self.lookups = lookups
        self.onResult = onResult
    }

    var results: Results { state.withLock { $0 } }
    var hasAddress: Bool { results.values.contains { !$0.addresses.isEmpty } }

    /// Whether an unresolved name may still resolve without any change to the DNS records.
    var isFailureTransient: Bool { isPending || results.values.contains(where: \.isTransient) }

    private var isPending: Bool { results.count < servers.count }

    /// Starts the lookups, and blocks until all have finished or until `grace` after the first address is found.
    ///
    /// While no address is known and some lookups are still pending, failed lookups are retried every second.
    ///
    /// - Parameters:
    ///   - grace: How long to wait for the remaining names. The default is enough for a healthy name server, and
    ///     prevents all clients from choosing the member whose name resolves first.
    ///   - isWanted: Called at least once a second while no address is known. Return `false` to stop waiting.
    func run(grace: Duration = .milliseconds(50), while isWanted: () -> Bool) {
        lookUp(servers)
        var retry = Uptime.now + .seconds(1)
        while isPending, !hasAddress {
            guard isWanted() else { return }
            progress.wait(atMost: max(.milliseconds(1), retry - .now))
            guard Uptime.now >= retry else { continue }
            retry = .now + .seconds(1)
            lookUp(results.filter { $0.value.addresses.isEmpty && !lookups.isResolving($0.key) }.map(\.key))
        }
        let end = Uptime.now + grace
        while isPending, Uptime.now < end { progress.wait(atMost: max(.milliseconds(1), end - .now)) }
    }

    private func lookUp(_ servers: [ConnectString.Server]) {
        for server in servers {
            lookups.lookUp(server) { [self] result in
                state.withLock { $0[server] = result }
                onResult([server: result])
                progress.open()
            }
        }
    }
}
