package import ZooKeeper

/// A znode, with its data, ACL, children and `Stat` fields.
package struct Znode: Hashable, Sendable {
    package var data: [UInt8]
    package var acl: [ACL]
    package var lifetime: Lifetime
    package var czxid: Int64
    package var mzxid: Int64
    package var pzxid: Int64
    package var ctime: Int64
    package var mtime: Int64
    package var version: Int32 = 0
    package var aversion: Int32 = 0
    /// The number of children ever created under this znode, which is also the next sequence number.
    package var childrenCreated: Int32 = 0
    package var children: Set<NodePath> = []

    init(data: [UInt8] = [], acl: [ACL], lifetime: Lifetime = .persistent, zxid: Int64, time: Int64) {
        self.data = data
        self.acl = acl
        self.lifetime = lifetime
        czxid = zxid
        mzxid = zxid
        pzxid = zxid
        ctime = time
        mtime = time
    }

    package var stat: Stat {
        let count = Int32(truncatingIfNeeded: children.count)
        return Stat(
            czxid: czxid, mzxid: mzxid, pzxid: pzxid, ctime: ctime, mtime: mtime, version: version,
            // The server counts only creations. It derives `cversion`, which also counts deletions, from that number.
            cversion: childrenCreated &* 2 &- count, aversion: aversion,
            ephemeralOwner: lifetime.ephemeralOwner, dataLength: Int32(truncatingIfNeeded: data.count),
            numChildren: count)
    }

    /// The child names, sorted bytewise. Real servers return them in no particular order.
    package var childNames: [String] {
        children.map { String($0.name) }.sorted { $0.utf8.lexicographicallyPrecedes($1.utf8) }
    }
}
