package import ZooKeeper

/// All semaphores under a path, for `zklock change --recursive`.
package struct SemaphoreTree: Sendable {
    package struct Member: Sendable {
        package let path: NodePath
        package let permits: Int
        /// The permits of its ``PermitReserve``.
        package let reserved: Int
    }

    package struct Contents: Sendable {
        /// The semaphores at or under the path, sorted by path.
        package fileprivate(set) var semaphores: [Member] = []
        /// The znodes that could not be read.
        package fileprivate(set) var denied: [NodePath] = []
        /// The records of earlier changes.
        fileprivate var records: [NodePath] = []
    }

    private struct MissingRecord: Error {}

    private let root: NodePath
    private let client: ZooKeeperClient

    package init(_ root: NodePath, client: ZooKeeperClient) {
        self.root = root
        self.client = client
    }

    /// Finds the semaphores and the records of earlier changes at or under the root.
    package func search() async throws(ZooKeeperError) -> Contents {
        var znodes = [VisitedZnode]()
        var contents = Contents()
        let shortest = ParentData.semaphore(1).count
        // A semaphore's data varies only in the digits of its number, so znodes of other sizes need not be read.
        let plausibleSizes = shortest...2 * shortest
        let search = try await client.searchLocks(under: root) {
            if plausibleSizes.contains(Int($0.stat.dataLength)) { znodes.append($0) }
            if $0.path.name == PermitChanges.nodeName { contents.records.append($0.path) }
        }
        try await BulkReader(client: client).read(znodes) {
            ($0.path, shortest)
        } body: { znode, data, _ in
            if let permits = ParentData(data).permits {
                contents.semaphores.append(Member(path: znode.path, permits: permits, reserved: znode.reservedPermits))
            }
            return true
        }
        contents.semaphores.sort { $0.path.string < $1.path.string }
        contents.denied = search.denied
        return contents
    }

    /// Makes a change apply to the semaphores that are created from now on; see ``PermitChanges``.
    ///
    /// The change is stored in a *record*, which is a child of the root that maps each previous number to the new one.
    /// Earlier changes may have left other records further down.
    ///
    /// - Returns: Whether the root had to be created.
    package func recordChange(to permits: Int, replacing previous: Set<Int>, in contents: Contents) async throws -> Bool
    {
        let rootRecord = try root.appending(PermitChanges.nodeName)
        var isCreated = false
        if try await client.exists(root) == nil { isCreated = try await client.createIfMissing(root) }
        // Reading the root's ACL fails if the servers hide part of it, so read it only to create the root's record, and
        // before any record has been changed.
        var rootACL: [ACL]? = nil
        if !contents.records.contains(rootRecord) { rootACL = try await client.inheritableACL(of: root) }
        let inherited = try await PermitChanges.inherited(by: root, client)
        func changedRecord(at node: NodePath, _ data: [UInt8]?) throws -> [UInt8] {
            var changes = inherited
            if let data { changes = try Self.parse(data, of: node) }
            changes.record(permits, replacing: previous)
            return changes.data
        }
        // The records further down take precedence, so they must agree. Writing them first ensures that they have all
        // entries of their ancestors, even if this loop is interrupted. A record's path is longer than those of its
        // ancestors.
        let deeperRecords = contents.records.filter { $0 != rootRecord }
        for node in deeperRecords.sorted(by: { $0.string.utf8.count > $1.string.utf8.count }) {
            // If the record has been deleted since the search, that of an ancestor applies instead.
            try await updateIfExists(node) { try changedRecord(at: node, $0) }
        }
        if rootACL == nil {
            let exists = try await updateIfExists(rootRecord) { try changedRecord(at: rootRecord, $0) }
            if !exists { rootACL = try await client.inheritableACL(of: root) }
        }
        if let rootACL { try await client.update(rootRecord, acl: rootACL) { try changedRecord(at: rootRecord, $0) } }
        return isCreated
    }

    /// Replaces the data of a record. Returns `false`, and creates nothing, if the record does not exist.
    @discardableResult
    private func updateIfExists(_ node: NodePath, _ change: ([UInt8]) throws -> [UInt8]) async throws -> Bool {
        do {
            try await client.update(node) { data in
                guard let data else { throw MissingRecord() }
                return try change(data)
            }
            return true
        } catch is MissingRecord {
            return false
        }
    }

    private static func parse(_ data: [UInt8], of node: NodePath) throws(ZooKeeperError) -> PermitChanges {
        if let changes = PermitChanges(data) { return changes }
        throw ZooKeeperError(
            .invalidArgument, operation: "change", path: node,
            detail: "the znode contains unrecognized data and was not overwritten; upgrade this client, or delete it")
    }
}

extension QueueEntry {
    /// Whether the entry stands for reserved permits, which only a change of the semaphore frees.
    package var isPermitReserve: Bool { ContenderName(String(node.name)).map(PermitReserve.isReserveNode) ?? false }
}
