// The worker programs cannot link the testing library, so they compile this file through symbolic links.
#if !RELEASED_LIBRARY
import ZooKeeper

#if canImport(Glibc)
import Glibc
#elseif canImport(Musl)
import Musl
#else
import Darwin
#endif

extension ZooKeeperClient.BehaviorVersion {
    static let newestFirst: [Self] = [.v4, .v3, .v2, .v1]

    /// The version that `ZOOKEEPER_LOCKS_BEHAVIOR` selects, or the newest one if that variable is not set.
    static let fromEnvironment: Self = {
        guard let name = getenv("ZOOKEEPER_LOCKS_BEHAVIOR").map({ String(cString: $0) }) else { return newestFirst[0] }
        guard let version = newestFirst.first(where: { $0.description == name }) else {
            fatalError("ZOOKEEPER_LOCKS_BEHAVIOR must be one of \(newestFirst), but is '\(name)'")
        }
        return version
    }()
}
#endif
