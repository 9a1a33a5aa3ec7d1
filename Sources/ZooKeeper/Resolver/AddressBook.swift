/// The servers of one client, with the latest addresses of each. It is a pure value, apart from its random order.
struct AddressBook: Sendable {
    typealias Server = ConnectString.Server

    /// The servers in random order, so that clients are spread across the members of the ensemble.
    private(set) var servers: [Server] = []
    private var addresses: [Server: [String]] = [:]

    init(_ servers: [Server]) { replaceServers(with: servers) }

    /// A server that stays keeps its addresses.
    mutating func replaceServers(with wanted: [Server]) {
        servers = Set(wanted).shuffled()
        addresses = addresses.filter { wanted.contains($0.key) }
    }

    /// Replaces the addresses of the servers that were found. The others keep theirs, because a failed lookup does not
    /// mean that a server has stopped.
    mutating func record(_ results: [Server: HostResolver.LookupResult]) {
        for (server, result) in results where servers.contains(server) && !result.addresses.isEmpty {
            addresses[server] = result.addresses
        }
    }

    mutating func forgetAddresses() { addresses = [:] }

    /// Returns the targets in the order in which to try them. Those of the same server are as far apart as possible.
    ///
    /// - Parameter usesNames: Whether the connections use TLS or SASL, for which each name of an address is a target.
    func targets(usesNames: Bool) -> [ServerTarget] {
        let lists = servers.compactMap { addresses[$0] }
        let longestCount = lists.map(\.count).max() ?? 0
        var seen = Set<String>()
        var ordered: [String] = []
        for index in 0..<longestCount {
            for list in lists where index < list.count {
                let isNew = seen.insert(list[index]).inserted
                if isNew { ordered.append(list[index]) }
            }
        }
        let named = usesNames ? servers.filter { !HostResolver.isNumeric($0.host) } : []
        return ordered.flatMap { address in
            let names = named.filter { addresses[$0]?.contains(address) == true }.map(\.host)
            return names.isEmpty
                ? [ServerTarget(address)] : names.map { ServerTarget(address, host: $0, isShared: names.count > 1) }
        }
    }
}
