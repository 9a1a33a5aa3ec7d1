/// A parsed list of servers with an optional chroot, such as `zk1:2181,zk2:2181,[::1]:2181/app`.
struct ConnectString: Hashable, Sendable {
    struct Server: Hashable, Sendable, CustomStringConvertible {
        /// A host name or a numeric address, without brackets.
        var host: String
        var port: UInt16

        var description: String { host.utf8.contains(UInt8(ascii: ":")) ? "[\(host)]:\(port)" : "\(host):\(port)" }
    }

    var servers: [Server]
    /// The znode that this client sees as `/`.
    var chroot: NodePath

    /// Parses `text` more strictly than the C client, which accepts port 99999 and waits indefinitely on a lone `/`.
    ///
    /// Ignores empty items and spaces around items. IPv6 uses the form `[address]:port`. The default port is 2181.
    ///
    /// - Throws: ``ZooKeeperError/Code/invalidConnectString``.
    init(_ text: String) throws(ZooKeeperError) {
        func invalid(_ reason: String) -> ZooKeeperError {
            // The text before an `@` is usually a password, which must not appear in logs.
            let shown = text.contains("@") ? "use host:port/chroot; pass the user and password as credentials" : reason
            return ZooKeeperError(.invalidConnectString, operation: "connect", detail: shown)
        }
        if let problem = text.lineEndProblem {
            throw ZooKeeperError(.invalidConnectString, operation: "connect", detail: "the connect string \(problem)")
        }
        if let index = text.unicodeScalars.firstIndex(where: { $0.value < 0x20 || $0.value == 0x7F }) {
            let offset = text.utf8.distance(from: text.startIndex, to: index)
            // Later lines may belong to other settings.
            let start = String(text.unicodeScalars[...index])
            throw invalid("control character at byte \(offset) of '\(start.printable)'")
        }
        if text.contains("://") {
            // The options of a JDBC URL may include a password.
            let start = String(text.prefix { $0 != ";" })
            throw invalid("remove the scheme from '\(start.printable)': use host:port,host:port/chroot")
        }
        if text.contains(";") { throw invalid(Self.semicolonProblem(in: text)) }
        if let problem = Self.fileSyntaxProblem(in: text) { throw invalid(problem) }

        let slash = text.utf8.firstIndex(of: UInt8(ascii: "/")) ?? text.endIndex
        servers = []
        for item in text[..<slash].split(separator: ",") {
            let item = item.trimmed
            if item.isEmpty { continue }
            switch ConnectString.server(item.withDefaultPort(before: text[slash...])) {
            case .success(let server): if !servers.contains(server) { servers.append(server) }
            case .failure(let error): throw invalid(error.reason)
            }
        }
        guard !servers.isEmpty else {
            throw invalid(
                text.isEmpty ? "the connect string is empty: use host:port" : "no hosts in '\(text.printable)'")
        }
        do {
            chroot = slash == text.endIndex ? .root : try NodePath(String(text[slash...].trimmed))
        } catch {
            throw invalid("bad chroot: \(error.detail)")
        }
    }

    private struct ValidationError: Error { var reason: String }

    /// Explains syntax that has been copied from a file along with the list. It would become part of a host or the chroot.
    private static func fileSyntaxProblem(in text: String) -> String? {
        let hosts = text.prefix { $0 != "/" }
        let chroot = text[hosts.endIndex...].trimmed
        let advice = "use only host:port,host:port/chroot"
        if hosts.contains("="), !hosts.hasPrefix("server.") {
            return "remove the setting's name and its '=': \(advice)"
        }
        if hosts.contains("#") || chroot.contains(" #") { return "remove the comment: \(advice)" }
        // An apostrophe inside a chroot can be intended.
        let hasQuote = text.contains(where: "\"“”".contains) || hosts.contains("'") || chroot.hasSuffix("'")
        return hasQuote ? "remove the quotes, and any brackets around the list: \(advice)" : nil
    }

    /// Explains a semicolon, which can come from a line of `zoo.cfg`, separate hosts, or begin the options of a JDBC URL.
    private static func semicolonProblem(in text: String) -> String {
        let hosts = String(text.prefix { $0 != "/" })
        // An option may be a password, so nothing is quoted from the first `name=value` on, except for `server.N`.
        let items = hosts.split(whereSeparator: ";, ".contains).prefix { !$0.contains("=") || $0.hasPrefix("server.") }
        if let problem = items.compactMap(colonProblem).first { return problem }
        if hosts.contains(";"), !hosts.contains("=") { return "separate hosts with ',' in '\(hosts.printable)'" }
        let start = String(text.prefix { $0 != ";" })
        return "unexpected ';' after '\(start.printable)': use host:port,host:port/chroot, without options"
    }

    /// Explains the mistake if a server has more than one colon outside brackets.
    private static func colonProblem(in item: Substring) -> String? {
        let rest = item.contains("[") ? item.drop { $0 != "]" } : item
        let fields = rest.split(separator: ":", omittingEmptySubsequences: false)
        guard fields.count > 2 else { return nil }
        let shown = String(item).printable
        // An IPv6 address has eight groups of hexadecimal digits, unless `::` replaces some of them.
        let hasDoubleColon = fields.dropLast().dropFirst().contains("")
        if fields[0].allSatisfy(\.isHexDigit), fields.count >= 8 || hasDoubleColon {
            return "write an IPv6 address in brackets before its port, as in '[::1]:2181', instead of '\(shown)'"
        }
        // A server's own configuration lists each member as `host:2888:3888`.
        let hasTwoPorts = fields[1...2].allSatisfy { UInt16($0) != nil }
        return "more than one ':' in '\(shown)': use host:port,host:port/chroot"
            + (hasTwoPorts ? " with each server's clientPort, not its quorum and election ports" : "")
    }

    private static func server(_ item: Substring) -> Result<Server, ValidationError> {
        if let problem = colonProblem(in: item) { return .failure(ValidationError(reason: problem)) }
        guard let colon = item.lastIndex(of: ":"), !item.hasSuffix("]") else {
            let part = item.allSatisfy(\.isASCIIDigit) ? "host" : "port"
            return .failure(ValidationError(reason: "missing \(part) in '\(String(item).printable)': use host:port"))
        }
        let portText = item[item.index(after: colon)...]
        guard !portText.isEmpty, portText.utf8.allSatisfy({ (UInt8(ascii: "0")...UInt8(ascii: "9")).contains($0) }),
            let port = Int(portText), (1...65535).contains(port)
        else {
            return .failure(
                ValidationError(reason: "bad port '\(portText)' in '\(String(item).printable)': use 1 to 65535"))
        }
        var host = item[..<colon]
        if host.hasPrefix("[") {
            guard host.hasSuffix("]") else {
                return .failure(ValidationError(reason: "missing ']' in '\(String(item).printable)'"))
            }
            host = host.dropFirst().dropLast()
        }
        guard !host.isEmpty else {
            return .failure(ValidationError(reason: "missing host in '\(String(item).printable)'"))
        }
        guard host.unicodeScalars.allSatisfy({ !$0.properties.isWhitespace && $0 != "[" && $0 != "]" }) else {
            return .failure(ValidationError(reason: "bad host '\(String(host).printable)'"))
        }
        return .success(Server(host: String(host), port: UInt16(port)))
    }
}

extension ConnectString {
    /// Explains the mistake if the chroot contains the rest of the server list, as in `a:2181/app,b:2181/app`.
    ///
    /// Such a string is never reinterpreted: clients that already use it would not exclude those that were updated.
    var misplacedChroot: String? {
        // zklock also accepts spaces between servers.
        let items = chroot.string.split { $0 == "," || $0 == " " }
        let hosts = items.map { $0.prefix { $0 != "/" } }
        let paths = items.map { $0.drop { $0 != "/" }.split(separator: "/").map { "/\($0)" }.joined() }
        let others = zip(hosts, paths).compactMap { host, path in
            // Other clients allow a server without a port.
            try? Self.server(
                !host.isEmpty && !host.contains(":") && path == paths.first && path != "" ? host + ":2181" : host
            ).get()
        }
        guard !others.isEmpty, chroot.string.contains(",") || paths.first == paths.last else { return nil }
        let intended = (servers + others).map(\.description).joined(separator: ",") + (paths.first { $0 != "" } ?? "")
        return "everything from the first '/' of the server list is the chroot, here '\(chroot)'. Write the chroot "
            + "only once, after the last server: '\(intended)'"
    }

    /// The warning for a client that uses a ``misplacedChroot``.
    var chrootWarning: String? {
        misplacedChroot.map {
            "\($0). The two spellings have separate locks, so stop all clients that use this one before you change it"
        }
    }

    /// Explains what to do if the chroot does not exist.
    var missingChrootDetail: String {
        if let misplacedChroot { return "this client's chroot does not exist, and is not created: \(misplacedChroot)" }
        return "this client's chroot does not exist. If the path is correct, create it with "
            + "`ZooKeeperClient.createRoot(configuration)` or `zklock create-root --servers \(self)`"
    }
}

extension ConnectString: CustomStringConvertible {
    var description: String {
        servers.map(\.description).joined(separator: ",") + (chroot == .root ? "" : chroot.string)
    }
}

extension Substring {
    /// Returns this server with ZooKeeper's default port, unless it has one.
    ///
    /// Two mistakes remain errors: a number is a misplaced port, and a chroot with a separator may hide further servers.
    func withDefaultPort(before chroot: Substring) -> Substring {
        let isMistake = allSatisfy(\.isASCIIDigit) || chroot.trimmed.contains { ", ".contains($0) }
        return (hasSuffix("]") || !contains(":")) && !isMistake ? self + ":2181" : self
    }

    fileprivate var trimmed: Substring {
        var text = self
        while text.first == " " { text.removeFirst() }
        while text.last == " " { text.removeLast() }
        return text
    }
}
