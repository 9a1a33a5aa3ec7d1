extension ZooKeeperError.Code {
    /// The usual cause of this error code and how to fix it, used when an error has no more specific detail. Empty for
    /// codes that need no explanation or that always come with a detail.
    package var advice: String {
        switch self {
        case .noNode: "the znode or its parent does not exist; check the path and the chroot, or create it first"
        case .nodeExists: "the znode already exists; use another path, or update the existing znode"
        case .notEmpty: "the znode has children; delete them first"
        case .badVersion: "the znode no longer has the expected version; read it again and retry"
        case .noChildrenForEphemerals: "the parent is ephemeral and cannot have children; use a persistent parent"
        case .notAuthorized: "an ACL denies this operation; \(Self.permissionRemedy)"
        case .invalidACL:
            "the servers rejected an ACL entry; check its scheme and ID. The scheme 'auth' needs an authenticated client"
        case .authenticationFailed where requiresAuthentication:
            "the servers require authentication, and this client has presented no credential that they accept. Configure "
                + "SASL if they set sessionRequireClientSASLAuth, or else a credential for a scheme in their "
                + "enforce.auth.schemes"
        case .authenticationFailed:
            "the servers rejected a credential; check the credential, and that they have a provider for its scheme"
        case .quotaExceeded:
            "the write would exceed a hard quota on this path or an ancestor; delete znodes, or raise the quota "
                + "(listquota and setquota in zkCli.sh)"
        case .throttled:
            "the server is overloaded and dropped the request (zookeeper.throttled_op_wait_time); retry later, or "
                + "reduce its load"
        case .notReadOnly:
            "the server is in read-only mode because it has lost its quorum; restore a majority of the ensemble"
        case .unimplemented:
            "the servers do not support this operation; upgrade them or, for znodes with a TTL, set "
                + "zookeeper.extendedTypesEnabled=true"
        case .invalidArgument: "the request has an invalid argument; check its path, mode and TTL"
        case .connectionLost: "the connection broke before the response arrived; retry when the client has reconnected"
        case .requestTimedOut:
            "no response arrived in time; check that the servers are reachable and have a quorum, or allow more time"
        case .sessionExpired:
            "the session has expired and its ephemeral znodes were deleted; retry in the client's next session"
        case .sessionMoved: "the session has moved to another server, and this one ignored the request; retry it"
        case .notZooKeeper: "the peer does not speak ZooKeeper's protocol; check the ports in the list of servers"
        case .tlsFailed: "the TLS connection failed; check the port and the certificates"
        case .invalidTimeout:
            "the servers raised the session timeout to more than an hour; \(Self.sessionTimeoutRemedy)"
        case .closed: "the client is closed; create a new one"
        case .ephemeralOnLocalSession:
            "the servers use local sessions, which cannot own the ephemeral znodes that locks need; set "
                + "localSessionsUpgradingEnabled=true or localSessionsEnabled=false on every server"
        default: serverNumber.map(Self.advice(forNumber:)) ?? ""
        }
    }

    static let permissionRemedy = "change the ACL, or configure a credential that has the permission"

    package static let ephemeralRemedy =
        "request fewer locks or ephemeral znodes at a time, use shorter paths, or spread them over more clients"

    static let sessionTimeoutRemedy =
        "a crashed holder would block its lock for that long, so lower minSessionTimeout or tickTime on the servers "
        + "(both are in milliseconds)"

    /// Explains the codes that have no `Code` constant, using their names from `zookeeper.h`.
    private static func advice(forNumber number: Int32) -> String {
        switch number {
        case -3:
            "ZDATAINCONSISTENCY: the server found its data inconsistent; check its log, and resynchronize it from the "
                + "leader"
        case -5:
            "ZMARSHALLINGERROR: the server could not decode or process the request; its log shows the exception, after "
                + "'Failed to process'"
        case -13:
            "ZNEWCONFIGNOQUORUM: the new configuration of the ensemble has no quorum; start its members and let them "
                + "synchronize first"
        case -14: "ZRECONFIGINPROGRESS: the ensemble is being reconfigured; retry when that has finished"
        case -15: "ZSSLCONNECTIONERROR: the TLS connection failed; check the port and the certificates"
        case -100: "ZAPIERROR: the server rejected the request without giving a reason; check its log"
        case -113: "ZINVALIDCALLBACK: the request had an invalid callback; report this as a bug in this package"
        case -117: "ZNOTHING: the C client had no response to process; retry the request"
        case -121: "ZNOWATCHER: the watch has already fired or was removed; set a new one if you still need it"
        case -123: "ZRECONFIGDISABLED: dynamic reconfiguration is disabled; set reconfigEnabled=true on the servers"
        default: "this client does not know the code; check the server's log, and KeeperException.Code of its version"
        }
    }
}
