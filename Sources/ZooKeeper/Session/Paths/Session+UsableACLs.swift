import _ZooKeeperMutex

/// Keeps a session from creating a path under which it cannot create znodes. Such a path would keep its mistaken ACL, and
/// a container that has had no child stays for five minutes, or indefinitely on servers before 3.10.
extension Session {
    private static let maximumUsableACLs = 64

    /// Returns whether this session is known to have the `create` permission on a znode with this ACL.
    package func isKnownUsable(_ acl: [ACL]) -> Bool {
        let includesThisSession = acl.contains { $0.includesEveryCaller && $0.permissions.contains(.create) }
        return includesThisSession || core.withLock { $0.usableACLs.contains(acl) }
    }

    /// Checks that the ACL of a new path would give this session the `create` permission.
    ///
    /// - Parameter handler: Receives `nil` for a usable ACL, or else a failure, with `wasNeverSent` if the ACL is why.
    package func checkUsable(
        _ acl: [ACL], at path: NodePath, deadline: RequestDeadline,
        handler: @escaping @Sendable (RequestFailure?) -> Void
    ) {
        guard !isKnownUsable(acl) else { return handler(nil) }
        // Only the servers know the session's identities. The check always fails, so the trial changes nothing.
        let trial = Request.commit([
            .create(path, data: [], mode: .persistent, acl: acl),
            .create(path.appending(unchecked: "trial"), data: [], mode: .persistent, acl: acl),
            .check(path, version: 1),
        ])
        let childCreateIndex = 1
        let checkIndex = 2
        submit(trial, deadline: deadline) { [self] result in
            guard case .failure(var failure) = result else { return handler(RequestFailure(.internalInconsistency)) }
            switch failure.failedOperation.take() {
            case childCreateIndex where failure.code == .notAuthorized:
                failure.wasNeverSent = true
                failure.detail =
                    "the permission 'create' is missing on \(path) with the requested ACL, so that path was not created; "
                    + ZooKeeperError.Code.permissionRemedy
                handler(failure)
            case childCreateIndex, checkIndex:
                // The server has not denied the create of the child, so the ACL is usable.
                core.withLock { $0.usableACLs = [acl] + $0.usableACLs.prefix(Self.maximumUsableACLs - 1) }
                handler(nil)
            default: handler(failure)
            }
        }
    }
}
