extension TransportError {
    /// Converts the status with which a server or the C client completed a request.
    ///
    /// A request is known not to have been executed only if the server itself rejected it. A closed connection fails
    /// all of its pending requests, with a status that depends on how it was closed.
    init(status: Int32) {
        let (code, mayBeExecuted): (ZooKeeperError.Code, Bool) =
            switch status {
            case ProtocolStatus.noNode: (.noNode, false)
            case ProtocolStatus.nodeExists: (.nodeExists, false)
            case ProtocolStatus.notEmpty: (.notEmpty, false)
            case ProtocolStatus.badVersion: (.badVersion, false)
            case ProtocolStatus.noChildrenForEphemerals: (.noChildrenForEphemerals, false)
            case ProtocolStatus.noAuth: (.notAuthorized, false)
            case ProtocolStatus.invalidACL: (.invalidACL, false)
            case ProtocolStatus.badArguments: (.invalidArgument, false)
            case ProtocolStatus.unimplemented: (.unimplemented, false)
            case ProtocolStatus.sessionMoved: (.sessionMoved, false)
            case ProtocolStatus.notReadOnly: (.notReadOnly, false)
            case ProtocolStatus.throttled: (.throttled, false)
            case ProtocolStatus.quotaExceeded: (.quotaExceeded, false)
            case ProtocolStatus.authenticationRequired: (.authenticationRequired, false)
            case ProtocolStatus.authFailed: (.authenticationFailed, true)
            case ProtocolStatus.sessionExpired, ProtocolStatus.unknownSession: (.sessionExpired, true)
            case ProtocolStatus.invalidState: (.sessionExpired, true)
            case ProtocolStatus.closing: (.closed, true)
            case ProtocolStatus.requestTimeout: (.requestTimedOut, true)
            // Servers never send these codes. The C client uses them when it closes a connection.
            case ProtocolStatus.connectionLoss, ProtocolStatus.operationTimeout, ProtocolStatus.systemError,
                ProtocolStatus.runtimeInconsistency:
                (.connectionLost, true)
            case ProtocolStatus.dataInconsistency, ProtocolStatus.marshallingError, ProtocolStatus.newConfigNoQuorum,
                ProtocolStatus.reconfigInProgress, ProtocolStatus.sslConnectionError:
                (.server(status), false)
            // Any other code from `apiError` downwards is a rejection. One above it is a system error, with any
            // outcome.
            default: (.server(status), status > ProtocolStatus.apiError)
            }
        self.init(code: code, mayBeExecuted: mayBeExecuted)
    }

    /// Converts the status of a transaction that failed at the operation with this index, if that is known.
    init(status: Int32, ofOperation index: Int?, in operations: [Transaction.Operation]) {
        self.init(status: status)
        if !mayBeExecuted { failedOperation = index }
        if status == ProtocolStatus.sessionExpired, let index, case .create(_, _, let mode, _) = operations[index] {
            mayBeLocalSession = mode.isEphemeral
        }
    }

    /// Converts the status with which the C client rejected a request without sending it.
    init(submitStatus status: Int32) {
        // Here this status means that the request could not be queued on the connection.
        let code = status == ProtocolStatus.marshallingError ? .connectionLost : TransportError(status: status).code
        self.init(code: code, mayBeExecuted: false)
    }
}
