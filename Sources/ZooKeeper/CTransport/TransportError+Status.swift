internal import CZooKeeper

extension TransportError {
    /// Converts the status with which the C client completed a request.
    ///
    /// A request is known not to have been executed only if the server itself rejected it. A closed connection fails
    /// all of its pending requests, with a status that depends on how it was closed.
    init(status: Int32) {
        // The C header has no names for these codes. After `unknownSession`, the C client also reports that the session
        // has ended.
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
            // Servers never send these codes. The C client uses them when it closes a connection.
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

    /// Converts the status with which the C client rejected a request without sending it.
    init(submitStatus status: Int32) {
        // Here this status means that the request could not be queued on the connection.
        let code = status == ZMARSHALLINGERROR.rawValue ? .connectionLost : TransportError(status: status).code
        self.init(code: code, mayBeExecuted: false)
    }
}
