package import ZooKeeper

/// The server-side watch tables, which map each znode to the connections that receive its next event.
package struct ServerWatches: Hashable, Sendable {
    /// Set by `get` and `exists`.
    private var data: [NodePath: Set<ConnectionID>] = [:]
    private var children: [NodePath: Set<ConnectionID>] = [:]

    package init() {}

    /// The number of watches of all connections.
    var count: Int { [data, children].flatMap(\.values).reduce(0) { $0 + $1.count } }

    /// Sets or removes the watch of an executed request. If the znode was not `found`, only `exists` sets a watch.
    package mutating func record(_ request: ServerRequest, for connection: ConnectionID, found: Bool) {
        switch request {
        case .get(let path, true) where found: data[path, default: []].insert(connection)
        case .exists(let path, true): data[path, default: []].insert(connection)
        case .children(let path, true) where found: children[path, default: []].insert(connection)
        case .removeWatches(let path, .data): Self.remove(connection, at: path, from: &data)
        case .removeWatches(let path, .children): Self.remove(connection, at: path, from: &children)
        default: break
        }
    }

    /// A watch event addressed to a connection. It is sent only if `acl` allows the client to read the znode.
    struct AddressedEvent {
        var connection: ConnectionID
        var event: WatchEvent
        var acl: [ACL]
    }

    /// Removes the watches that a change triggers and returns their events, in order.
    mutating func fire(_ change: TreeEvent) -> [AddressedEvent] {
        let path = change.path
        let parent = path.parent ?? .root
        switch change.kind {
        case .created:
            return take(&data, path, .created, change.acl) + take(&children, parent, .childrenChanged, change.parentACL)
        case .dataChanged:
            return take(&data, path, .dataChanged, change.acl)
        case .deleted:
            let dataEvents = take(&data, path, .deleted, change.acl)
            // A connection gets one event for a znode's deletion, even if it watches both the data and the children.
            let others = take(&children, path, .deleted, change.acl).filter { other in
                !dataEvents.contains { $0.connection == other.connection }
            }
            return dataEvents + others + take(&children, parent, .childrenChanged, change.parentACL)
        }
    }

    private func take(
        _ list: inout [NodePath: Set<ConnectionID>], _ path: NodePath, _ kind: WatchEvent.Kind, _ acl: [ACL]
    ) -> [AddressedEvent] {
        guard let connections = list.removeValue(forKey: path) else { return [] }
        return connections.sorted().map {
            AddressedEvent(connection: $0, event: WatchEvent(kind, path: path), acl: acl)
        }
    }

    /// Restores the watches of a client that has reconnected. Returns events for the changes that the client missed.
    package mutating func set(
        _ packet: WatchPacket, for connection: ConnectionID, in tree: DataTree
    ) -> [WatchEvent] {
        var events: [WatchEvent] = []
        for path in packet.data {
            guard let node = tree.nodes[path] else {
                events.append(WatchEvent(.deleted, path: path))
                continue
            }
            if node.mzxid > packet.lastZxid {
                events.append(WatchEvent(.dataChanged, path: path))
            } else {
                data[path, default: []].insert(connection)
            }
        }
        for path in packet.exists {
            if tree.nodes[path] != nil {
                events.append(WatchEvent(.created, path: path))
            } else {
                data[path, default: []].insert(connection)
            }
        }
        for path in packet.children {
            guard let node = tree.nodes[path] else {
                events.append(WatchEvent(.deleted, path: path))
                continue
            }
            if node.pzxid > packet.lastZxid {
                events.append(WatchEvent(.childrenChanged, path: path))
            } else {
                children[path, default: []].insert(connection)
            }
        }
        return events
    }

    package mutating func removeAll(of connection: ConnectionID) {
        Self.remove(connection, from: &data)
        Self.remove(connection, from: &children)
    }

    private static func remove(_ connection: ConnectionID, from list: inout [NodePath: Set<ConnectionID>]) {
        for (path, connections) in list where connections.contains(connection) {
            remove(connection, at: path, from: &list)
        }
    }

    private static func remove(
        _ connection: ConnectionID, at path: NodePath, from list: inout [NodePath: Set<ConnectionID>]
    ) {
        list[path]?.remove(connection)
        if list[path]?.isEmpty == true { list[path] = nil }
    }
}

/// The watches that a client restores after reconnecting.
package struct WatchPacket: Hashable, Sendable {
    /// The zxid of the last write that the client has seen.
    package var lastZxid: Int64
    package var data: [NodePath]
    package var exists: [NodePath]
    package var children: [NodePath]

    package init(lastZxid: Int64, data: [NodePath] = [], exists: [NodePath] = [], children: [NodePath] = []) {
        self.lastZxid = lastZxid
        self.data = data
        self.exists = exists
        self.children = children
    }

    package var isEmpty: Bool { data.isEmpty && exists.isEmpty && children.isEmpty }
}
