extension ZooKeeperClient {
    /// Creates the chroot znode specified in `configuration`, along with any missing parents. An existing znode is left
    /// unchanged.
    ///
    /// Call this method when you set up a deployment. Calling it at every start would also create a misspelt chroot.
    ///
    /// ```swift
    /// let configuration = ZooKeeperClient.Configuration(servers: "zk1:2181,zk2:2181/shop")
    /// try await ZooKeeperClient.createRoot(configuration)
    /// let client = try await ZooKeeperClient.connect(configuration)
    /// ```
    ///
    /// The chroot is created as a persistent znode. If a lock has already created it as a parent, this method
    /// [adopts](<doc:Znodes#Znodes-that-locks-have-created>) it, so that the servers do not delete it.
    ///
    /// - Parameters:
    ///   - configuration: The configuration that specifies the chroot.
    ///   - acl: The ACL for the chroot znode, if it is created. Missing parents are created with an open ACL.
    /// - Throws: Any ``ZooKeeperError`` thrown by ``connect(_:)`` or ``ensureExists(_:mode:acl:)``. The code is
    ///   `chrootMissing` if a new chroot would contain part of the server list; see <doc:Connecting#Chroot>.
    public static func createRoot(
        _ configuration: Configuration, acl: [ACL] = [.open]
    ) async throws(ZooKeeperError) {
        // A temporary client must not replace the session of the one that uses this configuration.
        var configuration = configuration
        configuration.sessionFile = nil
        configuration.onNewSession = nil
        var servers = try configuration.validatedConnectString()
        let root = servers.chroot
        guard root != .root else { return }
        // Never create a chroot that contains part of the server list, as in `a:2181/app,b:2181/app`. Connecting
        // explains that mistake, in a warning if the chroot already exists and in its error otherwise.
        guard servers.misplacedChroot == nil else { return try await connect(configuration).close() }
        servers.chroot = .root
        var withoutChroot = configuration
        withoutChroot.servers = servers.description
        try await connect(withoutChroot).close(afterCreating: root, acl: acl)
    }

    /// Creates a znode for other clients to use as their chroot, along with any missing parents, and then closes this
    /// client, even if the creation fails.
    package func close(afterCreating root: NodePath, acl: [ACL]) async throws(ZooKeeperError) {
        do throws(ZooKeeperError) {
            try await ensureExists(root, mode: .persistent, acl: acl)
        } catch {
            await close()
            throw error
        }
        await close()
    }
}
