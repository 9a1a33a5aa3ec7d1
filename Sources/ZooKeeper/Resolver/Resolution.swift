import Locking

/// One attempt to resolve a list of servers. It is usable as soon as any server has an address.
final class Resolution: Sendable {
    private struct State {
        var results: [ConnectString.Server: HostResolver.LookupResult] = [:]
        var onLateResult: (@Sendable (Resolution) -> Void)?
    }

    /// The servers in random order, so that clients are spread across the members of the ensemble.
    private let servers: [ConnectString.Server]
    private let lookups: HostLookups
    private let state = Locked(State())
    /// Opened once for each lookup result.
    private let progress = Latch()

    init(_ servers: [ConnectString.Server], _ lookups: HostLookups) {
        (self.servers, self.lookups) = (servers.shuffled(), lookups)
    }

    private var results: [HostResolver.LookupResult] {
        state.withLock { state in servers.compactMap { state.results[$0] } }
    }

    /// The addresses found so far, in the order in which to try them. Addresses of the same server are spaced as far
    /// apart as possible.
    var addresses: [String] {
        let found = results.map(\.addresses)
        var addresses: [String] = []
        for index in 0..<(found.map(\.count).max() ?? 0) {
            for list in found where index < list.count && !addresses.contains(list[index]) {
                addresses.append(list[index])
            }
        }
        return addresses
    }

    /// Whether every server has an address.
    var isComplete: Bool { results.count { !$0.addresses.isEmpty } == servers.count }

    /// Whether an unresolved name may still resolve without any change to the DNS records.
    var isFailureTransient: Bool { isPending || results.contains(where: \.isTransient) }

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
        while isPending, addresses.isEmpty {
            guard isWanted() else { return }
            progress.wait(atMost: max(.milliseconds(1), retry - .now))
            guard Uptime.now >= retry else { continue }
            retry = .now + .seconds(1)
            lookUp(state.withLock { state in servers.filter { state.results[$0]?.addresses.isEmpty == true } })
        }
        let end = Uptime.now + grace
        while isPending, Uptime.now < end { progress.wait(atMost: max(.milliseconds(1), end - .now)) }
    }

    /// Calls `handler` immediately, to cover results that arrived after ``run(grace:while:)`` returned, and again after
    /// each later result.
    func follow(_ handler: @escaping @Sendable (Resolution) -> Void) {
        state.withLock { $0.onLateResult = handler }
        handler(self)
    }

    private func lookUp(_ servers: [ConnectString.Server]) {
        for server in servers {
            lookups.lookUp(server) { [self] result in
                let handler = state.withLock { state in
                    state.results[server] = result
                    return state.onLateResult
                }
                progress.open()
                handler?(self)
            }
        }
    }
}
