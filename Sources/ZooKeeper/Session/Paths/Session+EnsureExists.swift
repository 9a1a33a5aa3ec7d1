extension Session {
    /// Creates `path` and any missing parents as container znodes. Existing znodes are left unchanged.
    ///
    /// Other clients may need to create paths under the same parents. `acl` therefore applies only to `path` and to the
    /// parents that belong to the same recipe, from `first` downwards. All other parents are created with an open ACL.
    ///
    /// A queue needs the `read`, `create` and `delete` permissions. If `acl` does not grant them, this method fails with
    /// `invalidACL` before creating anything. It fails with `notAuthorized` if only this session would lack `create`.
    ///
    /// - Parameters:
    ///   - mode: The mode of `path` itself. Its parents are always containers.
    ///   - first: The topmost znode that `acl` applies to, or `nil` to apply it only to `path`.
    ///   - onCreation: Receives each new container, for ``retire(_:)``. A path that gets a persistent child needs no handler.
    package func ensureExists(
        _ path: NodePath,
        data: [UInt8],
        mode: CreateMode = .container,
        acl: [ACL],
        from first: NodePath? = nil,
        deadline: RequestDeadline,
        onCreation: @escaping @Sendable (CreatedContainer) -> Void = { _ in },
        handler: @escaping @Sendable (Result<Void, RequestFailure>) -> Void
    ) {
        if let failure = acl.queueAccessFailure { return handler(.failure(failure)) }
        let isTopmostWithACL = first == nil || first == path
        let retry: @Sendable (Result<Void, RequestFailure>) -> Void = { [self] result in
            guard case .success = result else { return handler(result) }
            ensureExists(
                path, data: data, mode: mode, acl: acl, from: first, deadline: deadline, onCreation: onCreation,
                handler: handler)
        }
        let finish: @Sendable (RequestFailure?) -> Void = { [self] failure in
            guard let failure, failure.code != .nodeExists else { return handler(.success(())) }
            guard failure.code == .noNode else {
                return handler(.failure(failure.requiringPermission("create", on: path.parent)))
            }
            guard let parent = path.parent else { return ensureChrootParentsExist(deadline: deadline, handler: retry) }
            ensureExists(
                parent, data: [], acl: isTopmostWithACL ? .sharedOpen : acl, from: isTopmostWithACL ? nil : first,
                deadline: deadline, onCreation: onCreation, handler: retry)
        }
        if path == .root {
            let request = Request.ensuringChroot(acl: acl, mayCreate: mayCreateChroot())
            return submit(request, deadline: deadline) { finish($0.failure) }
        }
        prepareCreation(of: path, acl: acl, deadline: deadline) { [self] failure in
            if let failure { return finish(failure) }
            guard mode == .container else {
                return submit(.create(path, data: data, mode: mode, acl: acl), deadline: deadline) {
                    finish($0.failure)
                }
            }
            // A `Placeholder` keeps the new znode listed after a log replay. It is safe only within a recipe's path.
            if !isTopmostWithACL { sendPlaceholder(at: path, deadline: deadline) }
            createContainer(path, data: data, acl: acl, deadline: deadline) { result in
                if case .success(let container) = result { onCreation(container) }
                finish(result.failure)
            }
        }
    }

    /// Checks the ACL of a new path, and then ensures that a lasting znode has that ACL too; see ``ACLAnchors``.
    private func prepareCreation(
        of path: NodePath, acl: [ACL], deadline: RequestDeadline,
        handler: @escaping @Sendable (RequestFailure?) -> Void
    ) {
        checkUsable(acl, at: path, deadline: deadline) { [self] failure in
            if let failure { return handler(failure) }
            anchor(acl, for: path, deadline: deadline, completion: handler)
        }
    }

    /// Creates the parents of the chroot, which this session cannot address.
    private func ensureChrootParentsExist(
        deadline: RequestDeadline, handler: @escaping @Sendable (Result<Void, RequestFailure>) -> Void
    ) {
        guard let createChrootParents else { return handler(.failure(.chrootMissing)) }
        Task { handler(await createChrootParents(deadline.due.instant).map { .failure($0) } ?? .success(())) }
    }
}

extension Result {
    fileprivate var failure: Failure? { if case .failure(let failure) = self { failure } else { nil } }
}

extension [ACL] {
    /// The failure to report if this ACL would prevent every client from joining a queue, or `nil` otherwise.
    package var queueAccessFailure: RequestFailure? {
        let missing = ACL.Permissions([.read, .create, .delete]).subtracting(grantedPermissions)
        guard !missing.isEmpty else { return nil }
        return RequestFailure(
            .invalidACL,
            detail: "no client could join a queue with this ACL, because it does not grant \(missing.names); "
                + "add an entry such as ACL.creator")
    }
}

extension RequestFailure {
    /// The failure to report when the chroot cannot be created because its parent znodes, which the client cannot
    /// access, are also missing.
    static let chrootMissing = RequestFailure(
        .chrootMissing,
        detail: "this client's chroot and its parent znodes do not exist. If the path is correct, create them with "
            + "`ZooKeeperClient.createRoot(_:)` or `zklock create-root`")
}

extension Request {
    /// Returns the request that creates the chroot, or that only checks for it if it must not be created.
    ///
    /// The chroot is always persistent, because every client that uses it needs it to exist. A container would be
    /// deleted once its last lock was removed.
    static func ensuringChroot(acl: [ACL], mayCreate: Bool) -> Request {
        mayCreate ? .create(.root, data: [], mode: .persistent, acl: acl) : .exists(.root, watch: nil)
    }
}

extension CreateMode {
    /// The mode in which to create the missing parents of a znode with this mode. It always allows children.
    var parentMode: CreateMode {
        switch self {
        case .ephemeral, .ephemeralSequential: .container
        case .persistentSequential: .persistent
        case .persistentSequentialWithTTL(let duration): .persistentWithTTL(duration)
        case .persistent, .container, .persistentWithTTL: self
        }
    }
}
