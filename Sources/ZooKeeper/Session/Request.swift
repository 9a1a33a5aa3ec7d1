/// A ZooKeeper request that has been validated and can be passed to a transport.
package enum Request: Sendable {
    case create(NodePath, data: [UInt8], mode: CreateMode, acl: [ACL])
    case delete(NodePath, version: Int32?)
    case get(NodePath, watch: WatchID?)
    case set(NodePath, data: [UInt8], version: Int32?)
    case exists(NodePath, watch: WatchID?)
    case children(NodePath, watch: WatchID?)
    case getACL(NodePath)
    case setACL(NodePath, acl: [ACL], version: Int32?)
    case sync(NodePath)
    /// Removes all of the session's watches of one type from a znode, both on the server and in the transport.
    case removeWatches(NodePath, WatchType)
    case authenticate(Credential)
    case commit([Transaction.Operation])

    /// A quorum write that changes nothing. A quorum agrees on a failed check too, so it needs neither a permission nor
    /// an existing chroot.
    package static var emptyWrite: Request { .commit([.check(.root, version: nil)]) }

    package var operation: String {
        switch self {
        case .create: "create"
        case .delete: "delete"
        case .get: "get"
        case .set: "set"
        case .exists: "exists"
        case .children: "children"
        case .getACL: "get ACL"
        case .setACL: "set ACL"
        case .sync: "sync"
        case .removeWatches: "remove watches"
        case .authenticate: "authenticate"
        case .commit: "commit"
        }
    }

    package var path: NodePath? {
        switch self {
        case .create(let path, _, _, _), .delete(let path, _), .get(let path, _), .set(let path, _, _),
            .exists(let path, _), .children(let path, _), .getACL(let path), .setACL(let path, _, _), .sync(let path),
            .removeWatches(let path, _):
            path
        case .commit, .authenticate: nil
        }
    }
}

/// The watches that a server keeps apart. The raw value is that of ZooKeeper's protocol.
package enum WatchType: Int32, Sendable {
    case children = 1
    /// Set by `get` and by `exists`.
    case data = 2
}

/// A server's response to a successful request.
package enum Reply: Hashable, Sendable {
    case done
    case created(NodePath, Stat)
    case data([UInt8], Stat)
    case stat(Stat)
    case children([String], Stat)
    case acl([ACL], Stat)
    case committed([Transaction.Result])
}

/// The reason a request failed: either an error from the server or the reason no response arrived.
package struct RequestFailure: Error, Hashable, Sendable {
    package var code: ZooKeeperError.Code
    package var outcomeIsUnknown: Bool
    /// Whether the session ended before the request was sent, in which case it can be retried in the next session.
    package var wasNeverSent: Bool
    var passwordFlaw: PasswordFlaw?
    /// See ``TransportError/lacksIdentity``.
    var lacksIdentity: Bool = false
    /// Whether the session has discarded the response; see ``staleRead``.
    var isStaleRead: Bool = false
    /// Whether a server has responded to a write with a marshalling error. Recipes treat that as a rejection, because a retry
    /// would fail in the same way. The public error has an unknown outcome, because the error can also follow the write.
    var isUndecodedWrite: Bool = false
    package var failedOperation: Int?
    package var detail: String

    package init(
        _ code: ZooKeeperError.Code,
        outcomeIsUnknown: Bool = false,
        wasNeverSent: Bool = false,
        failedOperation: Int? = nil,
        detail: String = ""
    ) {
        self.code = code
        self.outcomeIsUnknown = outcomeIsUnknown
        self.wasNeverSent = wasNeverSent
        self.failedOperation = failedOperation
        self.detail = detail
    }

    package func error(operation: String, path: NodePath?) -> ZooKeeperError {
        var error = ZooKeeperError(
            code, operation: operation, path: path, detail: detail.isEmpty ? advice(operation, path) : detail,
            outcomeIsUnknown: outcomeIsUnknown || isUndecodedWrite, failedOperation: failedOperation)
        if let passwordFlaw { error.detail += "; \(passwordFlaw)" }
        if lacksIdentity {
            error.detail +=
                "; MemoryEnsemble cannot know the identity that Kerberos or a certificate proves, so test with "
                + "SASL.digestMD5 or a TestServer"
        }
        // With this code, `wasNeverSent` marks a call whose ephemeral paths could never fit within the session's limit,
        // as opposed to one whose paths do not fit at the moment.
        if code == .tooManyEphemeralNodes, wasNeverSent { error.diagnosis = .tooLarge }
        return error
    }

    /// Returns a copy of a `notAuthorized` failure whose detail specifies the missing permission, which servers do not
    /// report. Any other failure, or one that already has a detail, is returned unchanged.
    package func requiringPermission(_ permission: String, on path: NodePath?) -> RequestFailure {
        guard code == .notAuthorized, detail.isEmpty else { return self }
        var failure = self
        failure.detail = "the permission '\(permission)' is missing" + (path.map { " on \($0)" } ?? "")
        failure.detail += "; \(ZooKeeperError.Code.permissionRemedy)"
        return failure
    }

    private func advice(_ operation: String, _ path: NodePath?) -> String {
        switch code {
        case .notAuthorized:
            switch operation {
            case "create": requiringPermission("create", on: path?.parent).detail
            case "delete": requiringPermission("delete", on: path?.parent).detail
            case "get", "exists", "children", "watch", "check": requiringPermission("read", on: path).detail
            case "set": requiringPermission("write", on: path).detail
            case "set ACL": requiringPermission("admin", on: path).detail
            case "get ACL": requiringPermission("read' or 'admin", on: path).detail
            default: code.advice
            }
        default: code.advice
        }
    }
}

package typealias RequestResult = Result<Reply, RequestFailure>

/// The call that a request serves.
package protocol RequestOwner: AnyObject, Sendable {
    /// Whether the call no longer needs the request. The session reads this without holding its mutex.
    var hasEnded: Bool { get }
}

/// The session's own signals. Each borrows a code that makes its receivers react correctly.
extension RequestFailure {
    /// The failure of a request that was not sent because its ``RequestOwner`` had ended.
    package static let withdrawn = RequestFailure(.connectionLost, wasNeverSent: true)

    /// The failure of a heartbeat that is due while there is no usable connection.
    static let noConnection: RequestFailure = RequestFailure(.connectionLost, wasNeverSent: true)

    /// What a subscriber receives if the request that was to set its watch has been discarded. It then sends its own.
    static let sharedWatchNotSent: RequestFailure = RequestFailure(.requestTimedOut, wasNeverSent: true)

    /// The failure of a read that may have overtaken the catch-up write. Its code makes the recipes pause and read again.
    static var staleRead: RequestFailure {
        var failure = RequestFailure(.throttled)
        failure.isStaleRead = true
        return failure
    }
}
