internal import CZooKeeper

extension Refusal {
    /// Translates the status with which the C client completes a request.
    ///
    /// Only a request that the server itself has rejected is known not to be executed. Whatever ends a connection fails
    /// everything that is pending on it, with a status that depends on how the connection ended.
    init(status: Int32) {
        // The C header has no names for these. The event that reports the end of an unknown session is on its way.
        let (unknownSession, requestTimeout, quotaExceeded): (Int32, Int32, Int32) = (-12, -122, -125)
        let (code, mayBeExecuted): (ZooKeeperError.Code, Bool) =
            switch status {
            case ZNONODE.rawValue: (.noNode, false)
            case ZNODEEXISTS.rawValue: (.nodeExists, false)
            case ZNOTEMPTY.rawValue: (.notEmpty, false)
            case ZBADVERSION.rawValue: (.badVersion, false)
            case ZNOCHILDRENFOREPHEMERALS.rawValue: (.noChildrenForEphemerals, false)
            case ZNOAUTH.rawValue: (.notAuthorized, false)
            case ZINVALIDACL.rawValue: (.invalidACL, false)
            case ZBADARGUMENTS.rawValue: (.invalidArgument, false)
            case ZUNIMPLEMENTED.rawValue: (.unimplemented, false)
            case ZSESSIONMOVED.rawValue: (.sessionMoved, false)
            case ZNOTREADONLY.rawValue: (.notReadOnly, false)
            case ZTHROTTLEDOP.rawValue: (.throttled, false)
            case quotaExceeded: (.quotaExceeded, false)
            case ZSESSIONCLOSEDREQUIRESASLAUTH.rawValue: (.authenticationRequired, false)
            case ZAUTHFAILED.rawValue: (.authenticationFailed, true)
            case ZSESSIONEXPIRED.rawValue, unknownSession: (.sessionExpired, true)
            case ZINVALIDSTATE.rawValue: (.sessionExpired, true)
            case ZCLOSING.rawValue: (.closed, true)
            case requestTimeout: (.requestTimedOut, true)
            // No server sends these. The C client uses them when it closes a connection.
            case ZCONNECTIONLOSS.rawValue, ZOPERATIONTIMEOUT.rawValue, ZSYSTEMERROR.rawValue,
                ZRUNTIMEINCONSISTENCY.rawValue:
                (.connectionLost, true)
            case ZDATAINCONSISTENCY.rawValue, ZMARSHALLINGERROR.rawValue, ZNEWCONFIGNOQUORUM.rawValue,
                ZRECONFIGINPROGRESS.rawValue, ZSSLCONNECTIONERROR.rawValue:
                (.server(status), false)
            default: (.server(status), status > ZAPIERROR.rawValue)
            }
        self.init(code: code, mayBeExecuted: mayBeExecuted)
    }

    /// Translates the status with which the C client declines to send a request.
    init(submitStatus status: Int32) {
        // Here this status means that the request could not be queued on the connection.
        let code = status == ZMARSHALLINGERROR.rawValue ? .connectionLost : Refusal(status: status).code
        self.init(code: code, mayBeExecuted: false)
    }
}
