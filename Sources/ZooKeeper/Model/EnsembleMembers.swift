/// Finds the servers to connect to in the data of `/zookeeper/config`.
///
/// Each member has a line such as `server.1=zk1:2888:3888:participant;0.0.0.0:2181`. The part after the semicolon is
/// its plaintext client address, which is absent if the server has a separate `clientPort` setting.
struct EnsembleMembers {
    /// ZooKeeper's limit on server IDs.
    private static let maximumCount = 255

    /// The servers of the connect string.
    var listed: [ConnectString.Server]
    var usesTLS = false
    /// Whether the data came from this machine. Otherwise, a loopback address would lead to the wrong server.
    var isLocal = false

    /// Returns the members whose address and port are known, and ignores all other lines.
    func servers(in data: [UInt8]) -> [ConnectString.Server] {
        let lines = String(decoding: data, as: UTF8.self).split(whereSeparator: \.isNewline)
        let members = lines.lazy.filter { $0.hasPrefix("server.") }.flatMap(servers)
        return Array(members.filter { isLocal || !Self.isLoopback($0.host) }.prefix(Self.maximumCount))
    }

    /// Returns the client addresses in a line such as `server.1=zk1:2888:3888:participant;0.0.0.0:2181`. The part after
    /// the semicolon may be absent or only a port. If it has no host or a wildcard address, the hosts before the
    /// semicolon are used.
    private func servers(of line: Substring) -> [ConnectString.Server] {
        let fields = line.drop { $0 != "=" }.dropFirst().split(separator: ";", omittingEmptySubsequences: false)
        let client = fields.dropFirst().first.flatMap { Self.server($0.contains(":") ? "\($0)" : "0.0.0.0:\($0)") }
        let commonPort = Set(listed.map(\.port)).count == 1 ? listed.first?.port : nil
        // The line has only the plaintext port, so with TLS, prefer the one that the connect string's servers share.
        guard let port = usesTLS ? (commonPort ?? client?.port) : (client?.port ?? commonPort) else { return [] }
        if let client, !Self.isWildcard(client.host) { return [.init(host: client.host, port: port)] }
        // A member can have several addresses for its peers.
        return fields[0].split(separator: "|").compactMap { address in
            let host = address.hasPrefix("[") ? address.prefix { $0 != "]" } + "]" : address.prefix { $0 != ":" }
            return Self.server("\(host):\(port)").flatMap { Self.isWildcard($0.host) ? nil : $0 }
        }
    }

    private static func server(_ text: String) -> ConnectString.Server? { try? ConnectString(text).servers.first }
    private static func isWildcard(_ host: String) -> Bool { host.allSatisfy("0.:".contains) }

    static func isLoopback(_ host: String) -> Bool {
        ["localhost", "::1", "0:0:0:0:0:0:0:1"].contains(host.lowercased()) || host.hasPrefix("127.")
    }
}
