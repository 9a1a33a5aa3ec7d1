import ZooKeeper

extension ACL {
    /// Grants all permissions to every client of a test. Unlike with `open`, a private lock accepts such a path.
    package static let loopback = ACL(.all, scheme: "ip", id: "127.0.0.1")
}
