/// Creates a znode, or adopts it if a lock has created it first; see ``MarkedZnode``.
extension ZooKeeperClient {
    /// Creates or adopts a znode, and throws `nodeExists` if an application already has.
    ///
    /// - Parameter expectsZnode: Whether to read the znode's `Stat` in the same round trip, because it often exists.
    func createOrAdopt(
        _ path: NodePath, data: [UInt8], mode: CreateMode, acl: [ACL], expectsZnode: Bool, mayRepeat: Bool = false
    ) async throws(ZooKeeperError) -> (path: NodePath, stat: Stat) {
        let request = Request.create(path, data: data, mode: mode, acl: acl)
        // An empty container with an open ACL is what a lock creates too, so such a call has nothing to adopt.
        let isLikeRecipes = mode == .container && data.isEmpty && acl == .sharedOpen
        let mayAdopt = !mode.isSequential && !isLikeRecipes
        while true {
            var reads = ReadsAhead(mayAdopt && expectsZnode ? [.exists(path, watch: nil)] : [])
            do throws(ZooKeeperError) {
                let reply = try await perform(request, mayRepeat: mayRepeat) { reads.send(in: $0, deadline: $1) }
                guard case .created(let created, let stat) = reply else { throw unexpectedResponse(request) }
                return (created, stat)
            } catch  where error.code == .nodeExists && mayAdopt {
                if case .success(.stat(let stat))? = reads.results.current?.first, !PathMark.mayBeMarked(stat) {
                    throw error
                }
                let conflict = error
                do throws(ZooKeeperError) {
                    let stat = try await resolve(
                        conflict, at: path, data: data, mode: mode, acl: acl, mayRepeat: mayRepeat)
                    if let stat { return (path, stat) }
                } catch  where error.code == .noNode {
                    // The znode has been deleted meanwhile, so the create can succeed now.
                }
            }
        }
    }

    /// Adopts the znode that has made a create fail, or throws `conflict`. Returns `nil` if the znode has changed meanwhile.
    private func resolve(
        _ conflict: ZooKeeperError, at path: NodePath, data: [UInt8], mode: CreateMode, acl: [ACL], mayRepeat: Bool
    ) async throws(ZooKeeperError) -> Stat? {
        switch try await origin(of: path) {
        case .missing: return nil
        case .application: throw conflict
        case .recipe(let znode) where znode.isAdopted(as: mode): throw conflict
        case .recipe(let znode) where znode.mayBeApplications: break
        case .recipe(let znode):
            do throws(ZooKeeperError) {
                guard mode == .container, data.isEmpty else {
                    return try await adopt(znode, data: data, mode: mode, acl: acl)
                }
                return try await adoptAsEmptyContainer(znode, acl: acl, mayRepeat: mayRepeat)
            } catch  where error.code == .notAuthorized && data.isEmpty {
                // A lock needs neither `write` nor `admin`. With nothing to store, the znode can stay as it is.
                guard try await needsNoChange(of: path, to: acl) else { throw error }
            }
        }
        if mode == .persistent, try await !keep(path) { return nil }
        throw conflict
    }

    /// Returns whether an adoption with `acl` would leave the znode's ACL as it is.
    private func needsNoChange(of path: NodePath, to acl: [ACL]) async throws(ZooKeeperError) -> Bool {
        guard acl != .sharedOpen else { return true }
        return try await acl.mayBe(self.acl(of: path).acl)
    }
}
