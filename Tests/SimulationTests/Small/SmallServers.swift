import ZooKeeper

@testable import ZooKeeperLocks

/// One server's view of a lock's znodes.
struct SmallTree {
    struct Node: Hashable {
        var name: Name
        var czxid: Int16
        var session: UInt8
    }

    var hasParent = false
    /// The contender znodes in creation order.
    var nodes: [Node] = []
    /// The contender whose release is recorded in the parent's data.
    var record: Name?
    /// The version of the parent's data.
    var version: Int32 = 0
    var nextSequence: UInt8 = 0

    func contains(_ name: Name) -> Bool { nodes.contains { $0.name == name } }

    mutating func apply(_ change: SmallChange) {
        switch change {
        case .create(let node):
            nodes.append(node)
            nextSequence = node.name.sequence + 1
        case .replace(let name, let node):
            // The new znode keeps the old one's queue position, but comes last in creation order.
            nodes.removeAll { $0.name == name }
            nodes.append(node)
            // Like any other new child, it consumes a sequence number.
            nextSequence += 1
        case .delete(let name, let recording):
            nodes.removeAll { $0.name == name }
            if recording { (record, version) = (name, version + 1) }
        case .makeParent:
            hasParent = true
            record = nil
            (nextSequence, version) = (0, 0)
        case .removeParent:
            hasParent = false
            record = nil
        case .close(let session):
            nodes.removeAll { $0.session == session }
        case .write, .none:
            break
        }
    }
}

enum SmallChange: Hashable {
    case create(SmallTree.Node)
    case delete(Name, recording: Bool)
    /// Replaces a writer's znode with a reader's.
    case replace(Name, SmallTree.Node)
    /// Writes to a contender's znode.
    case write(Name)
    case makeParent, removeParent
    case close(session: UInt8)
    /// A check operation or a rejected write.
    case none
}

extension SmallChange {
    var creates: Bool { if case .create = self { true } else { false } }
}

/// A write that the leader has committed. Each server applies it independently.
struct SmallLogEntry {
    var change: SmallChange
    var failure: ZooKeeperError.Code?
    /// The client whose server sends the response after applying the write.
    var origin: Int8
}

/// The server that a client is connected to.
struct SmallServer {
    var tree = SmallTree()
    /// The number of log entries that the server has applied.
    var applied = 0
    /// Requests that have no response yet, in arrival order. A read waits for the writes ahead of it.
    var pending: [SmallRequest] = []
    var watches: [Name] = []
}

/// A request sent by a contender.
struct SmallRequest {
    var contender: UInt8
    var entry: UInt8
    var operation: QueueOperation
    /// Whether the request deletes a znode that its contender knows to be first in the queue.
    var releasesHead = false
}

enum SmallPacket {
    case response(SmallRequest, Result<QueueResponse, Rejection>)
    case deleted(Name)
    /// The znode's data or list of children changed.
    case changed(Name)

    struct Rejection: Error { var code: ZooKeeperError.Code }
}
