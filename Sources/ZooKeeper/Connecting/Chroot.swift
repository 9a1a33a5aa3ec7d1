/// A client's chroot. This package adds the prefix to paths itself, and does not pass it to the C client.
///
/// When the C client adds the prefix, it copies the paths, and `zoo_amulti` (3.8.0) frees them twice if the session
/// ends while a transaction is being submitted. This crashed a process that had been paused and was renewing its lease
/// when it resumed.
struct Chroot: Hashable, Sendable {
    /// The only znode outside its chroot that the client reads, and the path that stands for it. An application cannot
    /// specify that path, because it is invalid.
    private static let config = (full: "/zookeeper/config", alias: NodePath(unchecked: "/../config"))

    private let prefix: String

    init(_ path: NodePath = .root) {
        prefix = path == .root ? "" : path.string
    }

    /// The number of bytes that the chroot adds to a path, at most.
    var length: Int { prefix.utf8.count }

    /// Returns the server-side path, which includes the chroot.
    func full(_ path: NodePath) -> String {
        if prefix.isEmpty { return path.string }
        let (prefix, rest) = parts(of: path)
        return prefix + rest
    }

    /// Returns two strings that together are the server-side path, which saves allocating it.
    func parts(of path: NodePath) -> (prefix: String, rest: String) {
        if prefix.isEmpty { return ("", path.string) }
        return path == Self.config.alias ? ("", Self.config.full) : (prefix, path == .root ? "" : path.string)
    }

    /// The path under which this client reads the ensemble's configuration.
    var configPath: NodePath { relative(Self.config.full) }

    /// Returns a server-side path relative to the chroot.
    func relative(_ full: String) -> NodePath {
        guard !prefix.isEmpty else { return NodePath(unchecked: full) }
        if full.utf8.starts(with: prefix.utf8) {
            let rest = full.utf8.dropFirst(prefix.utf8.count)
            if rest.isEmpty { return .root }
            if rest.first == UInt8(ascii: "/") { return NodePath(unchecked: String(Substring(rest))) }
        }
        return full == Self.config.full ? Self.config.alias : NodePath(unchecked: full)
    }
}
