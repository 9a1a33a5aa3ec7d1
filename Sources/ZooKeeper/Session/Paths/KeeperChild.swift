/// An empty, persistent child that keeps the servers from deleting a container.
///
/// A container cannot become persistent while it has children, but it stays for as long as one of them does. Replacing it
/// with a persistent znode is not enough either, because a server deletes containers by name, from a list that can be
/// stale (ZOOKEEPER-5129).
package enum KeeperChild {
    /// Other libraries read a sequence number from every child of a lock's path, and never wait for the largest one.
    package static let name: String = "_keep-lock-2147483647"

    static func path(under parent: NodePath) -> NodePath { parent.appending(unchecked: name) }

    /// No client can write to the child, or below it. This ACL needs no anchor, because the servers give it to
    /// `/zookeeper/config`.
    static let acl: [ACL] = [.readable]

    /// Returns the operations that create the child.
    package static func creation(under parent: NodePath) -> [Transaction.Operation] {
        let node = path(under: parent)
        return Placeholder.operations(at: node) + [.create(node, data: [], mode: .persistent, acl: acl)]
    }
}
