package import ZooKeeper

/// The items of one or more ``BatchClaim`` paths that are held or unfinished, for `zklock`.
package struct StoredClaims: Sendable {
    private struct Item {
        var path: NodePath
        var name: ItemName
    }

    private let client: ZooKeeperClient
    private let items: [Item]

    /// The number of records to read, some of which may turn out to be missing or to contain other data.
    package var count: Int { items.count }

    /// Lists the items, with the held ones first.
    package init(at paths: Set<NodePath>, client: ZooKeeperClient) async throws(ZooKeeperError) {
        var held: [Item] = []
        var unfinished: [Item] = []
        for path in paths.sorted(by: { $0.string < $1.string }) {
            for form in ItemName.Form.allCases {
                let claims = Set(try await Self.children(form.claims(path), client))
                for name in form.items(named: try await Self.children(form.records(path), client).sorted()) {
                    let item = Item(path: path, name: name)
                    if claims.contains(name.node) { held.append(item) } else { unfinished.append(item) }
                }
            }
        }
        self.client = client
        items = held + unfinished
    }

    /// Selects one item.
    ///
    /// - Throws: `notAuthorized` if its record is unreadable, which must not make the item look free.
    package init(item: String, at path: NodePath, client: ZooKeeperClient) async throws(ZooKeeperError) {
        let name = ItemName(item)
        self.client = client
        if let record = try? NodePath(name.record(under: path).string), try await client.getIfExists(record) != nil {
            items = [Item(path: path, name: name)]
        } else {
            items = []
        }
    }

    /// Returns the path of the recipe if `znode` has the name of a parent of claims or of their records.
    package static func recipe(of znode: NodePath) -> NodePath? {
        parentNames.contains(znode.name) ? znode.parent : nil
    }

    /// Returns whether `znode` has the name of a znode whose children are the held items.
    package static func isParentOfClaims(_ znode: NodePath) -> Bool {
        ItemName.Form.allCases.contains { $0.claims(.root).name == znode.name }
    }

    private static let parentNames: [Substring] = ItemName.Form.allCases.flatMap {
        [$0.claims(.root).name, $0.records(.root).name]
    }

    /// Calls `body` with each item and the path of its recipe, until it returns `false`.
    package func read(_ body: (NodePath, BatchClaim.Entry) -> Bool) async throws(ZooKeeperError) {
        try await BulkReader(client: client).read(items) {
            ($0.name.record(under: $0.path), Owner.maximumPayloadLength)
        } body: { item, data, stat in
            let entry = BatchClaim.Entry(item.name, data, stat)
            return entry.owner == nil || body(item.path, entry)
        }
    }

    private static func children(_ path: NodePath, _ client: ZooKeeperClient) async throws(ZooKeeperError) -> [String] {
        switch await client.retryingWhileBusy({ () async throws(ZooKeeperError) in try await client.children(path) }) {
        case .success(let names): return names
        case .failure(let error): if error.isMissingOrDenied { return [] } else { throw error }
        }
    }
}

extension VisitedZnode {
    package var mayBeClaimRecord: Bool {
        stat.dataLength > 0 && stat.ephemeralOwner == 0 && path.parent.flatMap(StoredClaims.recipe) != nil
    }
}
