import ZooKeeper
import ZooKeeperLocks

/// The fixes that `zklock doctor` suggests for errors, in terms of zklock options and server settings.
enum Remedy {
    static let lostQuorum =
        "it is not part of a quorum: check that a majority of the members are running and can reach each other"
    static let noConnection = "start a majority of the servers, or specify others with --servers"

    /// Returns `nil` if the error has no specific remedy.
    static func text(for error: any Error) -> String? {
        if case LockError.session(let error) = error { return text(for: error) }
        guard let code = (error as? ZooKeeperError)?.code else { return nil }
        switch code {
        case .authenticationFailed:
            return
                "provide a user and password that the servers accept (ZKLOCK_AUTH, --auth-file); zklock supports the "
                + "digest scheme, but not SASL"
        case .notAuthorized:
            return "request the create permission there, authenticate (ZKLOCK_AUTH, --auth-file), or specify "
                + "another path"
        case .ephemeralOnLocalSession:
            return "set localSessionsUpgradingEnabled=true or localSessionsEnabled=false on all members"
        case .invalidTimeout: return "lower minSessionTimeout or tickTime on all members; both are in milliseconds"
        case .notReadOnly: return lostQuorum
        case .quotaExceeded: return "delete znodes, raise the quota, or specify another path"
        case .throttled: return "the servers are overloaded: reduce their load, or try again later"
        case .unimplemented:
            return "these servers do not support container znodes: use 3.5.3 or later, and finish any rolling upgrade"
        case .notZooKeeper: return "specify the servers' clientPort with --servers"
        default: return nil
        }
    }
}
