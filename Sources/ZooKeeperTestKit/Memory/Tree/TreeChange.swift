package import ZooKeeper

/// A change to the tree, which the leader has prepared from a request. Every member applies the same changes in the
/// same order, with the same results.
package enum TreeChange: Hashable, Sendable {
    /// `count` is the number of children ever created under the parent, including this one.
    case create(NodePath, data: [UInt8], acl: [ACL], Lifetime, count: Int32)
    case delete(NodePath)
    case set(NodePath, data: [UInt8], version: Int32)
    case setACL(NodePath, acl: [ACL], version: Int32)
    case check
    case transaction([TreeChange])
    /// `timeout` is the session timeout in milliseconds.
    case openSession(timeout: Int64)
    case closeSession
    /// The request was rejected. Like a successful write, a rejection occupies a position in the total order.
    case rejection(TransportError)
}

/// A change together with its position in the total order of writes.
package struct LoggedChange: Hashable, Sendable {
    package var zxid: Int64
    /// The time of the change on the leader's clock, in milliseconds.
    package var time: Int64
    package var session: Int64
    package var change: TreeChange
    /// The client request that awaits the result, if any.
    package var origin: Origin?

    package struct Origin: Hashable, Sendable {
        package var connection: ConnectionID
        package var number: Int

        package init(connection: ConnectionID, number: Int) {
            self.connection = connection
            self.number = number
        }
    }

    package init(zxid: Int64, time: Int64, session: Int64, change: TreeChange, origin: Origin? = nil) {
        self.zxid = zxid
        self.time = time
        self.session = session
        self.change = change
        self.origin = origin
    }
}

/// A change that can trigger watches. It carries the ACLs of the znode and its parent, because clients without read
/// permission do not receive the event.
package struct TreeEvent: Hashable, Sendable {
    package enum Kind: Hashable, Sendable { case created, deleted, dataChanged }

    package var kind: Kind
    package var path: NodePath
    package var acl: [ACL]
    package var parentACL: [ACL]
}
