import ZooKeeper
import _ZooKeeperMutex

/// The source locations of the jobs that one client is running.
final class RunningJobs: Sendable {
    private let locations: Locked<[NodePath: [String]]> = Locked([:])

    static func of(_ client: ZooKeeperClient) -> RunningJobs { client.attachments.value(of: Self.self) { Self() } }

    /// Returns the location of another job at `path`, if there is one.
    func add(_ location: String, at path: NodePath) -> String? {
        locations.withLock { locations in
            defer { locations[path, default: []].append(location) }
            return locations[path]?.first
        }
    }

    func remove(_ location: String, at path: NodePath) {
        locations.withLock { locations in
            guard var rest = locations[path], let index = rest.firstIndex(of: location) else { return }
            rest.remove(at: index)
            locations[path] = rest.isEmpty ? nil : rest
        }
    }
}
