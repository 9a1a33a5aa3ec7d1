/// A client's chroot. This package adds the prefix to paths itself, and does not pass it to the C client.
///
/// When the C client adds the prefix, it copies the paths, and `zoo_amulti` (3.8.0) frees them twice if the session
/// ends while a transaction is being submitted. This crashed a process that had been paused and was renewing its lease
/// when it resumed.
struct Chroot: Hashable, Sendable {
    private let prefix: String

    init(_ path: NodePath = .root) {
        prefix = path == .root ? "" : path.string
    }

    /// The number of bytes that the chroot adds to a path, at most.
    var length: Int { prefix.utf8.count }

    /// Returns the server-side path, which includes the chroot.
    func full(_ path: NodePath) -> String {
        if prefix.isEmpty { return path.string }
        return path == .root ? prefix : prefix + path.string
    }

    /// Returns two strings that together are the server-side path, which saves allocating it.
    func parts(of path: NodePath) -> (prefix: String, rest: String) {
        (prefix, !prefix.isEmpty && path == .root ? "" : path.string)
    }

    /// Returns a server-side path relative to the chroot. Servers never send the client a path outside its chroot.
    func relative(_ full: String) -> NodePath {
        guard !prefix.isEmpty, full.utf8.starts(with: prefix.utf8) else { return NodePath(unchecked: full) }
        let rest = full.utf8.dropFirst(prefix.utf8.count)
        if rest.isEmpty { return .root }
        return NodePath(unchecked: rest.first == UInt8(ascii: "/") ? String(Substring(rest)) : full)
    }
}
