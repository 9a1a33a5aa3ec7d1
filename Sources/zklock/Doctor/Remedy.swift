import ZooKeeper
import ZooKeeperLocks

/// The advice of `zklock doctor` for errors, in terms of zklock's options and the servers' settings.
enum Remedy {
    static let lostQuorum = "it is not part of a quorum: check that a majority of the members run and reach each other"
    static let noConnection = "start a majority of the servers, or specify others with --servers"

    /// Returns `nil` if the error has no specific remedy.
    static func text(for error: any Error) -> String? {
        if case LockError.session(let error) = error { return text(for: error) }
        guard let code = (error as? ZooKeeperError)?.code else { return nil }
        switch code {
        case .authenticationFailed:
            return "give a user and password that the servers accept (ZKLOCK_AUTH, --auth-file); zklock supports the "
                + "digest scheme, but not SASL"
        case .notAuthorized:
            return "request the create permission there, authenticate (ZKLOCK_AUTH, --auth-file), or specify "
                + "another path"
        case .ephemeralOnLocalSession:
            return "set localSessionsUpgradingEnabled=true or localSessionsEnabled=false in all members"
        case .invalidTimeout: return "lower minSessionTimeout or tickTime in all members; both are in milliseconds"
        case .notReadOnly: return lostQuorum
        case .quotaExceeded: return "delete znodes, raise the quota, or specify another path"
        case .throttled: return "the servers are overloaded: reduce their load, or try again later"
        case .unimplemented:
            return "these servers do not know containers: use 3.5.3 or later, and finish a rolling upgrade first"
        case .notZooKeeper: return "specify the servers' clientPort with --servers"
        default: return nil
        }
    }
}
