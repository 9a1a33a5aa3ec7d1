import ZooKeeper
import ZooKeeperLocks

/// The fixes that zklock suggests for errors, in terms of zklock options and server settings.
enum Remedy {
    static let lostQuorum =
        "it is not part of a quorum: check that a majority of the members are running and can reach each other"
    static let noConnection = "start a majority of the servers, or specify others with --servers"

    /// The ways to give the client an identity.
    static let identityOptions = "ZKLOCK_AUTH, --auth-file, --sasl-file, --kerberos, --tls-cert"
    private static let tlsOptions =
        "--tls, --tls-ca, --tls-ca-password-file, --tls-cert, --tls-key, --tls-key-password-file"

    /// Describes an error in one line. The library's advice on TLS and authentication cannot name zklock's options, so
    /// they are appended.
    static func message(for error: any Error) -> String {
        switch code(of: error) {
        case .tlsFailed?: "\(error) (see \(tlsOptions))"
        case .authenticationFailed?, .notAuthorized?: "\(error) (see \(identityOptions))"
        default: "\(error)"
        }
    }

    /// Returns a message that lists the first few unreadable paths and explains how to get access.
    static func message(forUnreadable paths: [NodePath]) -> String {
        let shown = paths.prefix(5)
        let rest = paths.count > shown.count ? " and \(paths.count - shown.count) more" : ""
        return "no permission to read \(shown.map(\.string).joined(separator: ", "))\(rest); "
            + "authenticate as a user with read permission (\(identityOptions)), or specify another path"
    }

    /// Returns the advice of `zklock doctor`, or `nil` if the error has no specific remedy.
    static func text(for error: any Error) -> String? {
        guard let code = code(of: error) else { return nil }
        switch code {
        case .authenticationFailed: return "provide an identity that the servers accept (\(identityOptions))"
        case .notAuthorized:
            return "request the create permission there, authenticate (\(identityOptions)), or specify another path"
        case .tlsFailed: return "check the ports in --servers, and the TLS options (\(tlsOptions))"
        case .chrootMissing: return "check the chroot in --servers"
        case .libraryMissing: return "follow the advice in that error"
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

    private static func code(of error: any Error) -> ZooKeeperError.Code? {
        if case LockError.session(let error) = error { return error.code }
        return (error as? ZooKeeperError)?.code
    }
}
