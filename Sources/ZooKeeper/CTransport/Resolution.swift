import Locking

/// One attempt to resolve a list of servers, which can be used as soon as one of them has an address.
final class Resolution: Sendable {
    private struct State {
        var answers: [ConnectString.Server: HostResolver.Answer] = [:]
        var onLateAnswer: (@Sendable (Resolution) -> Void)?
    }

    /// In random order, so that the clients of an ensemble spread over its members.
    private let servers: [ConnectString.Server]
    private let lookups: HostLookups
    private let state = Locked(State())
    /// Opened once for each answer.
    private let progress = Latch()

    init(_ servers: [ConnectString.Server], _ lookups: HostLookups) {
        (self.servers, self.lookups) = (servers.shuffled(), lookups)
    }

    private var answers: [HostResolver.Answer] { state.withLock { state in servers.compactMap { state.answers[$0] } } }

    /// The addresses found so far, in the order in which to try them. Those of one server are as far apart as possible.
    var addresses: [String] {
        let found = answers.map(\.addresses)
        var addresses: [String] = []
        for place in 0..<(found.map(\.count).max() ?? 0) {
            for list in found where place < list.count && !addresses.contains(list[place]) {
                addresses.append(list[place])
            }
        }
        return addresses
    }

    /// Whether every server has an address.
    var isComplete: Bool { answers.count { !$0.addresses.isEmpty } == servers.count }

    /// Whether a name that has no address may still get one without a change to the DNS records.
    var mayPass: Bool { isPending || answers.contains(where: \.mayPass) }

    private var isPending: Bool { answers.count < servers.count }

    /// Starts the lookups, and blocks until all have ended or until `grace` after the first address was found.
    ///
    /// While there is no address and some lookups are slow, the names that have failed are tried again every second.
    ///
    /// - Parameters:
    ///   - grace: the time for the remaining names. The default is enough for a working name server, and keeps all
    ///     clients from choosing the member whose name resolves first.
    ///   - isWanted: checked at least once a second while there is no address. The wait ends if it returns `false`.
    func run(grace: Duration = .milliseconds(50), while isWanted: () -> Bool) {
        lookUp(servers)
        var retry = Uptime.now + .seconds(1)
        while isPending, addresses.isEmpty {
            guard isWanted() else { return }
            progress.wait(atMost: max(.milliseconds(1), retry - .now))
            guard Uptime.now >= retry else { continue }
            retry = .now + .seconds(1)
            lookUp(state.withLock { state in servers.filter { state.answers[$0]?.addresses.isEmpty == true } })
        }
        let end = Uptime.now + grace
        while isPending, Uptime.now < end { progress.wait(atMost: max(.milliseconds(1), end - .now)) }
    }

    /// Calls `handler` now, for the answers since ``run(grace:while:)`` returned, and after each later answer.
    func follow(_ handler: @escaping @Sendable (Resolution) -> Void) {
        state.withLock { $0.onLateAnswer = handler }
        handler(self)
    }

    private func lookUp(_ servers: [ConnectString.Server]) {
        for server in servers {
            lookups.lookUp(server) { [self] answer in
                let handler = state.withLock { state in
                    state.answers[server] = answer
                    return state.onLateAnswer
                }
                progress.open()
                handler?(self)
            }
        }
    }
}
