import ZooKeeper

/// Reports the client's identities as the servers see them, which is the form that an ACL entry needs.
enum IdentityCheck {
    /// - Parameter parent: An existing znode under which the client may create a child.
    static func findings(under parent: NodePath, _ client: ZooKeeperClient) async -> [Finding] {
        // A server replaces this ACL with the identities of the connection, and rejects it if there are none.
        let node = parent.appending(unchecked: "identity")
        guard (try? await client.create(node, mode: .ephemeral, acl: [.creator])) != nil else { return [] }
        let entries = (try? await client.acl(of: node).acl) ?? []
        try? await client.delete(node)
        return entries.map { entry in
            // The rest of a digest ID is the hash of the password.
            let id = entry.scheme == "digest" ? String(entry.id.prefix { $0 != ":" }) : entry.id
            return .ok("the servers see this client's \(entry.scheme) identity as \(id)")
        }
    }
}
