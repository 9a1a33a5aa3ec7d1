import Glibc
import ZooKeeper
import ZooKeeperLocks

extension ZooKeeperClient.BehaviorVersion {
    /// Oldest first.
    static let known: [Self] = [.v1, .v2, .v3, .v4]

    /// The version in `ZOOKEEPER_LOCKS_BEHAVIOR`, or else the newest. It is `nil` if the variable has an unknown value.
    static var selected: Self? {
        let name = getenv("ZOOKEEPER_LOCKS_BEHAVIOR").map { String(cString: $0) } ?? ""
        return name.isEmpty ? known.last : known.first { $0.description == name }
    }
}

extension Error {
    /// Whether the error has one of the categories of a call that times out, or that the client rejects to shed load.
    var isTimeoutOrRejection: Bool {
        guard let category = (self as? LockError)?.category else { return false }
        return category == .busy || category == .overloaded || category == .unavailable
    }
}
