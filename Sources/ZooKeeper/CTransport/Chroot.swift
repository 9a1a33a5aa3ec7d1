/// The root of a client. It is added to paths here and not by the C client, which does not know about it.
///
/// When the C client adds the prefix, it copies paths, and its `zoo_amulti` (3.8.0) frees them twice if the session
/// ends while a transaction is being handed over. This was seen as an abort of a process that had been suspended and
/// was extending its lease when it resumed.
struct Chroot: Hashable, Sendable {
    private let prefix: String

    init(_ path: NodePath = .root) {
        prefix = path == .root ? "" : path.string
    }

    /// The path as the servers know it.
    func full(_ path: NodePath) -> String {
        if prefix.isEmpty { return path.string }
        return path == .root ? prefix : prefix + path.string
    }

    /// The path as the client knows it. The servers name no paths outside the root to the client.
    func relative(_ full: String) -> NodePath {
        guard !prefix.isEmpty, full.utf8.starts(with: prefix.utf8) else { return NodePath(unchecked: full) }
        let rest = full.utf8.dropFirst(prefix.utf8.count)
        if rest.isEmpty { return .root }
        return NodePath(unchecked: rest.first == UInt8(ascii: "/") ? String(Substring(rest)) : full)
    }
}
