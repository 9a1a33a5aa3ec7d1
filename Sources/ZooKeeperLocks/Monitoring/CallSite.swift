import Logging

/// The source location of the call that acquired a lock, for messages about its lease.
struct CallSite: Sendable {
    let file: String
    let line: Int

    /// The file and line, or `nil` if this library made the call, because that location would not help an application.
    var location: String? { file.hasPrefix("ZooKeeperLocks/") ? nil : "\(file):\(line)" }

    /// Returns `metadata` with the location, if there is one.
    func annotating(_ metadata: Logger.Metadata) -> Logger.Metadata {
        var metadata = metadata
        if let location { metadata["zookeeper.lock.acquired"] = .string(location) }
        return metadata
    }
}
