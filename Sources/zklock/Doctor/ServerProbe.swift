import ZooKeeper

/// Queries one server directly over separate connections, bypassing the client.
struct ServerProbe: Sendable {
    let host: String
    let port: UInt16
    let tls: TLS?

    /// Returns the servers in a connect string that the client has accepted.
    static func servers(in text: String, tls: TLS? = nil) -> [ServerProbe] {
        text.prefix { $0 != "/" }.split(separator: ",").compactMap { item in
            let item = item.drop { $0 == " " }
            guard let colon = item.lastIndex(of: ":") else { return nil }
            let host = item[..<colon].drop { $0 == "[" }.prefix { $0 != "]" }
            let port = UInt16(item[item.index(after: colon)...].prefix { $0 != " " })
            return port.map { ServerProbe(host: String(host), port: $0, tls: tls) }
        }
    }

    var name: String { host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)" }

    /// Sends a four-letter command. If the command is not in `4lw.commands.whitelist`, the response says so.
    func sendCommand(_ word: String) async throws(ZooKeeperError) -> ServerQuery.Response {
        try await send(Array(word.utf8), limit: 1 << 20)
    }

    /// Determines the range of session timeouts that the server grants, by opening and closing two sessions. This does
    /// not use the client, which accepts only timeouts from 1 s to 10 min.
    ///
    /// - Returns: `nil` if the server does not grant a session in time.
    func sessionTimeouts() async -> ClosedRange<Duration>? {
        guard let shortest = await negotiate(milliseconds: 1), let longest = await negotiate(milliseconds: .max),
            shortest <= longest
        else { return nil }
        return shortest...longest
    }

    private func negotiate(milliseconds: Int32) async -> Duration? {
        // ConnectRequest: protocol version, last zxid (two words), timeout, session ID (two words), and a password of
        // 16 bytes.
        let open = Self.packet([0, 0, 0, milliseconds, 0, 0, 16, 0, 0, 0, 0])
        // closeSession (opcode -11) with xid 1. The server reads it once the session exists, and closes the connection.
        let close = Self.packet([1, -11])
        guard let response = try? await send(open + close, limit: 4096).bytes, response.count >= 12 else { return nil }
        // ConnectResponse: length, protocol version and timeout. The remaining fields are not needed.
        let words = stride(from: 0, to: 12, by: 4).map { start in
            response[start..<start + 4].reduce(Int32(0)) { $0 << 8 | Int32($1) }
        }
        guard (16...1024).contains(words[0]), words[1] == 0, words[2] > 0 else { return nil }
        return .milliseconds(words[2])
    }

    /// Encodes big-endian words, preceded by their length in bytes.
    private static func packet(_ words: [Int32]) -> [UInt8] {
        ([Int32(words.count * 4)] + words).flatMap { word in withUnsafeBytes(of: word.bigEndian) { Array($0) } }
    }

    private func send(_ request: [UInt8], limit: Int) async throws(ZooKeeperError) -> ServerQuery.Response {
        let result = Promise<Result<ServerQuery.Response, ZooKeeperError>>()
        // The first TLS handshakes of a busy server that has just started can take several seconds.
        let timeout = Duration.seconds(tls == nil ? 3 : 10)
        // Resolving a name and connecting block the thread.
        DetachedThread.start("zk-probe") {
            result.resolve(
                Result { () throws(ZooKeeperError) in try exchange(request, limit: limit, timeout: timeout) })
        }
        return try await result.value().get()
    }

    private func exchange(_ request: [UInt8], limit: Int, timeout: Duration) throws(ZooKeeperError)
        -> ServerQuery.Response
    {
        #if NIOTransport
        // This transport works without OpenSSL 3, but does not report when the certificates expire.
        if let tls, !ServerQuery.supportsTLS, (try? ZooKeeperClient.TransportKind.select(nil)) == .nio {
            return ServerQuery.Response(
                bytes: try NIOQuery.send(request, toHost: host, port: port, tls: tls, limit: limit, timeout: timeout))
        }
        #endif
        return try ServerQuery.send(request, toHost: host, port: port, tls: tls, limit: limit, timeout: timeout)
    }
}

/// A server's response to a four-letter command, which has one name and value per line.
struct ServerResponse {
    private let lines: [Substring]

    init(_ text: String) {
        lines = text.split(separator: "\n")
    }

    /// The value after `Name: ` or `name=`.
    subscript(_ name: String) -> String? {
        for line in lines {
            for separator in [": ", "="] where line.hasPrefix(name + separator) {
                return String(line.dropFirst(name.count + separator.count))
            }
        }
        return nil
    }

    /// The version's components, such as `[3, 9, 3]` for `3.9.3-c26634f…, built on …`.
    var version: [Int]? {
        guard let text = self["Zookeeper version"] else { return nil }
        let numericPart = text.prefix { character in
            character == "." || (character.isASCII && character.isNumber)
        }
        let numbers = numericPart.split(separator: ".").compactMap { Int($0) }
        return numbers.count >= 2 ? numbers : nil
    }

    /// Whether the version may lose a transaction when a follower catches up (ZOOKEEPER-4785, and ZOOKEEPER-4925 in 3.9.3).
    static func mayLoseTransactions(_ version: [Int]) -> Bool {
        if version.starts(with: [3, 9, 3]) { return true }
        let fixed = version.starts(with: [3, 9]) ? [3, 9, 2] : [3, 8, 5]
        return version.lexicographicallyPrecedes(fixed)
    }

    /// Whether the version may omit znodes from listings after it has loaded a snapshot. No fixed release is known.
    ///
    /// A server loads a snapshot when it restarts or rejoins the ensemble. The paths of keys and other containers are
    /// recreated routinely, so a holder can be missing from its queue. If a lock is shared with clients that create no
    /// witnesses, it can get two holders whose leases are both valid, and the server can repeat those clients' sequence
    /// numbers if it becomes the leader.
    ///
    /// A recreated ancestor, such as `/shop` or the parent of stripes, is a risk only if it is deleted and created
    /// again while a server writes a snapshot, and the lock's path is created before that snapshot reaches it. If the
    /// server restarts from that snapshot, it omits the path from its next one. If it then restarts from that one too,
    /// it loses the path, and a lock that is still held gets a second holder. A batch item's record can be lost in the
    /// same way.
    static func mayHideChildren(_ version: [Int]) -> Bool {
        !version.lexicographicallyPrecedes(version.starts(with: [3, 8]) ? [3, 8, 5] : [3, 9, 4])
    }

    /// Whether the version may accept `deleteContainer` from a client, a request for which it checks no ACL
    /// (CVE-2026-79993).
    ///
    /// Any client can then delete a znode that has no children and is not ephemeral. A holder's znode is not affected.
    static func mayDeleteWithoutPermission(_ version: [Int]) -> Bool {
        version.lexicographicallyPrecedes(version.starts(with: [3, 8]) ? [3, 8, 7] : [3, 9, 6])
    }

    /// Whether the version may let a client that has logged in with SASL take another identity (CVE-2026-100252).
    static func mayAllowImpersonation(_ version: [Int]) -> Bool {
        version.lexicographicallyPrecedes(version.starts(with: [3, 8]) ? [3, 8, 8] : [3, 9, 7])
    }

    /// The versions that have all known security fixes.
    ///
    /// These versions still have the snapshot replay bug, so `zklock doctor` warns about them too, and they have
    /// ZOOKEEPER-4689. Debian 12 and 13 package 3.8.0 and 3.9.3, so use Apache's release in production. The library's
    /// minimum is 3.5.3 because it needs container znodes.
    ///
    /// Version 3.9.2 has neither ZOOKEEPER-4785, ZOOKEEPER-4925 nor the snapshot replay bug, but lacks the fixes for
    /// followers that rejoin (ZOOKEEPER-4394 and ZOOKEEPER-4712) and for servers that cannot load their data
    /// (ZOOKEEPER-4846). ZOOKEEPER-4306 affects 3.6.0 and later. ZOOKEEPER-4839 has been seen with Debian's build of
    /// 3.8.0. Stalled commits with `forceSync=no` have been seen with 3.8.0, but not with 3.9.5.
    ///
    /// ClickHouse Keeper implements ZooKeeper's protocol, but has not been tested with this library, and the lease
    /// guarantees do not apply to it. A member that shuts down closes its sessions immediately (ClickHouse#41215), and
    /// a client loses its locks whenever it reconnects.
    static let recommendedVersions: String = "3.10.0, 3.9.7 or 3.8.8, or a later release of those lines"

    /// The versions that the tests run on.
    static let testedVersions = "3.8.0 and 3.9.5"

    /// The newest release line that the recipes have run on.
    static let newestSupportedLine: String = "3.10"

    /// Whether the version belongs to that line, or to an older one.
    static func isSupported(_ version: [Int]) -> Bool { version.lexicographicallyPrecedes([3, 11]) }
}
