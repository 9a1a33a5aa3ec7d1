import ArgumentParser
import ZooKeeper
import ZooKeeperLocks

/// The option that selects one key of a keyed lock.
struct KeyOption: ParsableArguments {
    @Option(
        help: .init(
            "Use this key under the path, such as that of a keyed lock, as an application does.", valueName: "text"))
    var key: [String] = []

    /// Returns the path of the key's queue, or `path` itself if there is no key.
    func resolve(_ path: NodePath) throws -> NodePath {
        // Using only the last one would leave the others unlocked.
        guard key.count <= 1 else {
            throw ValidationError("--key accepts one key: for more, pass their escaped paths to run --also")
        }
        guard let key = key.first else { return path }
        guard path != .root else { throw ValidationError("--key needs the path of the keyed lock, such as /orders") }
        // Invalid bytes have been replaced, which would make different keys share a lock.
        guard !key.unicodeScalars.contains("\u{FFFD}") else {
            throw ValidationError("--key must be valid UTF-8, without the replacement character")
        }
        do {
            return try KeyedLock.path(of: key, under: path)
        } catch {
            throw ValidationError("--key: \(error.detail)")
        }
    }
}
