import ZooKeeper

/// Finds the addresses of a reachable server whose packets are dropped. An address that refuses connections, as `::1`
/// often does for `localhost`, delays nothing and is not reported.
enum AddressCheck {
    /// Long enough for the kernel to repeat a lost packet once.
    private static let timeout = Duration.seconds(2)

    /// Checks all servers concurrently.
    static func findings(for servers: [ServerProbe]) async -> [Finding] {
        let results = servers.map { server in
            let result = Promise<[String]>()
            DetachedThread.start("zk-probe") {
                result.resolve(ServerQuery.silentAddresses(ofHost: server.host, port: server.port, timeout: timeout))
            }
            return result
        }
        var findings: [Finding] = []
        for (server, result) in zip(servers, results) {
            if let finding = finding(server: server.name, silent: await result.value()) { findings.append(finding) }
        }
        return findings
    }

    static func finding(server: String, silent addresses: [String]) -> Finding? {
        guard !addresses.isEmpty else { return nil }
        let route = addresses.allSatisfy { $0.hasPrefix("[") } ? "IPv6 route" : "route"
        return .warning(
            "\(server) is reachable, but not at \(addresses.joined(separator: ", ")), which can delay connecting",
            "check the \(route) and the firewall, or remove unused addresses from the DNS records")
    }
}
