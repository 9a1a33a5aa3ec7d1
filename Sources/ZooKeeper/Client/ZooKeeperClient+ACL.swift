import Logging
import _ZooKeeperMutex

extension ZooKeeperClient {
    /// Returns the ACL and the `Stat` of a znode.
    ///
    /// - Throws: ``ZooKeeperError`` with the code `noNode`, `notAuthorized` if the client has neither the `read` nor
    ///   the `admin` permission, or one of the errors common to all requests (see ``ZooKeeperClient``).
    public func acl(of path: NodePath) async throws(ZooKeeperError) -> (acl: [ACL], stat: Stat) {
        let request = Request.getACL(path)
        guard case .acl(let acl, let stat) = try await perform(request) else { throw unexpectedResponse(request) }
        return (acl, stat)
    }

    /// Replaces the ACL of a znode. If a lock has created the znode, this method
    /// [adopts](<doc:Znodes#Znodes-that-locks-have-created>) it.
    ///
    /// - Parameters:
    ///   - acl: The new ACL, which replaces all existing entries.
    ///   - path: The path of the znode.
    ///   - version: The expected version of the ACL (`Stat.aversion`), or `nil` to match any version.
    /// - Throws: ``ZooKeeperError`` with the code `noNode`, `badVersion`, `invalidACL`, `notAuthorized` if the client
    ///   lacks the `admin` permission, or one of the errors common to all requests (see ``ZooKeeperClient``).
    public func setACL(
        _ acl: [ACL], of path: NodePath, version: Int32? = nil
    ) async throws(ZooKeeperError) {
        // Adopting a znode after the write needs permissions that the new ACL may not grant this client.
        let needed: ACL.Permissions = [.read, .create, .delete]
        let keepsAccess = acl.contains { $0.includesEveryCaller && $0.permissions.isSuperset(of: needed) }
        guard !keepsAccess else {
            _ = try await overwrite(.setACL(path, acl: acl, version: version))
            return
        }
        if case .recipe = try await origin(of: path) { _ = try await keep(path) }
        _ = try await perform(.setACL(path, acl: acl, version: version))
    }

    /// Authenticates this client for the current session and all later sessions.
    ///
    /// A credential that the servers have already accepted is not sent again. See also ``Configuration/credentials``.
    ///
    /// - Throws: ``ZooKeeperError`` with the code `authenticationFailed` if the servers do not support the scheme or
    ///   reject the credential. This ends the session, and the client opens a new one without the credential. The
    ///   code is `invalidArgument` for a digest credential whose user or password is empty, or whose user is in quotes.
    public func authenticate(_ credential: Credential) async throws(ZooKeeperError) {
        // Skip duplicates, because the C client stores every credential and resends all of them on each reconnect.
        if state != .closed, keeper.withCredentials({ $0.accepted.contains(credential) }) { return }
        let request = Request.authenticate(credential)
        if let error = request.validationError(prefixLength: keeper.directory.prefixLength) { throw error }
        if let flaw = credential.passwordFlaw, !keeper.withCredentials({ $0.permanent.contains(credential) }) {
            configuration.logger.report(.warning, "\(flaw.warning)")
        }
        keeper.withCredentials { $0.offer(credential) }
        defer { keeper.withCredentials { $0.withdraw(credential) } }
        try await perform(request.operation, request.path, mayRepeat: false) {
            session, deadline -> Result<Void, RequestFailure> in
            session.recordLogin(credential)
            let result = await session.perform(request, deadline: deadline)
            // The servers rejected the session before the credential arrived. Retry in the next session, which presents
            // the credential first.
            if case .failure(let failure) = result, failure.code.requiresAuthentication {
                return .failure(RequestFailure(failure.code, wasNeverSent: true))
            }
            return result.flatMap { _ in remember(credential, acceptedIn: session) }
        }
    }

    /// Records a credential that `session` accepted, so that all later sessions present it.
    ///
    /// Fails if the session has ended, because the next one may already be open and must still receive the credential.
    private func remember(_ credential: Credential, acceptedIn session: Session) -> Result<Void, RequestFailure> {
        keeper.withCredentials { credentials in
            if case .ended(let code) = session.connectionStatus {
                return .failure(RequestFailure(code, wasNeverSent: true))
            }
            credentials.accept(credential)
            return .success(())
        }
    }
}
