import Locking

extension ZooKeeperClient {
    /// Returns the access rights of a znode, and its `Stat`.
    ///
    /// - Throws: ``ZooKeeperError``: `noNode`, `notAuthorized` (needs `read` or `admin`), or what any request may
    ///   throw.
    public func acl(of path: NodePath) async throws(ZooKeeperError) -> (acl: [ACL], stat: Stat) {
        let request = Request.getACL(path)
        guard case .acl(let acl, let stat) = try await perform(request) else { throw unexpected(request) }
        return (acl, stat)
    }

    /// Replaces the access rights of a znode.
    ///
    /// - Parameters:
    ///   - acl: the new rights, which replace all that there are.
    ///   - path: the znode.
    ///   - version: the version that the ACL must have (`Stat.aversion`); `nil` for any.
    /// - Throws: ``ZooKeeperError``: `noNode`, `badVersion`, `invalidACL`, `notAuthorized` (needs `admin`), or what any
    ///   request may throw.
    public func setACL(
        _ acl: [ACL], of path: NodePath, version: Int32? = nil
    ) async throws(ZooKeeperError) {
        _ = try await perform(.setACL(path, acl: acl, version: version))
    }

    /// Authenticates this client, in the current session and in those that follow it. See also
    /// ``Configuration/credentials``. A credential that was accepted before is not sent again.
    ///
    /// - Throws: ``ZooKeeperError`` with the code `authenticationFailed` if the servers do not know the scheme or
    ///   refuse the credential. The session then ends, and the client opens a new one without that credential.
    public func authenticate(_ credential: Credential) async throws(ZooKeeperError) {
        // The C client would keep each one, and send all of them at every reconnect.
        if state != .closed, keeper.core.withLock({ $0.accepted.contains(credential) }) { return }
        let request = Request.authenticate(credential)
        if let flaw = request.flaw(prefixLength: keeper.prefixLength) { throw flaw }
        keeper.offer(credential)
        defer { keeper.withdraw(credential) }
        try await perform(request.operation, request.path, mayRepeat: false) {
            session, deadline -> Result<Void, RequestFailure> in
            let result = await session.perform(request, deadline: deadline)
            // The session was rejected before the credential arrived. The next one presents it first.
            if case .failure(let failure) = result, failure.code.requiresAuthentication {
                return .failure(RequestFailure(failure.code, wasNeverSent: true))
            }
            return result.flatMap { _ in keeper.remember(credential, acceptedIn: session) }
        }
    }

    /// Waits until the server that this client is connected to has caught up with the leader. The next read then sees
    /// everything that other clients wrote before this call.
    public func sync(_ path: NodePath = .root) async throws(ZooKeeperError) {
        _ = try await perform(.sync(path))
    }
}
