/// The error codes of ZooKeeper's protocol, which the C client also uses for its own failures.
enum ProtocolStatus {
    static var systemError: Int32 { -1 }
    static var runtimeInconsistency: Int32 { -2 }
    static var dataInconsistency: Int32 { -3 }
    static var connectionLoss: Int32 { -4 }
    static var marshallingError: Int32 { -5 }
    static var unimplemented: Int32 { -6 }
    static var operationTimeout: Int32 { -7 }
    static var badArguments: Int32 { -8 }
    static var invalidState: Int32 { -9 }
    static var unknownSession: Int32 { -12 }
    static var newConfigNoQuorum: Int32 { -13 }
    static var reconfigInProgress: Int32 { -14 }
    static var sslConnectionError: Int32 { -15 }
    static var apiError: Int32 { -100 }
    static var noNode: Int32 { -101 }
    static var noAuth: Int32 { -102 }
    static var badVersion: Int32 { -103 }
    static var noChildrenForEphemerals: Int32 { -108 }
    static var nodeExists: Int32 { -110 }
    static var notEmpty: Int32 { -111 }
    static var sessionExpired: Int32 { -112 }
    static var invalidACL: Int32 { -114 }
    static var authFailed: Int32 { -115 }
    static var closing: Int32 { -116 }
    static var sessionMoved: Int32 { -118 }
    static var notReadOnly: Int32 { -119 }
    static var requestTimeout: Int32 { -122 }
    static var authenticationRequired: Int32 { -124 }
    static var quotaExceeded: Int32 { -125 }
    static var throttled: Int32 { -127 }
}
