public import ZooKeeper

/// A contender in a lock's queue, as seen by an observer.
public struct QueueEntry: Hashable, Sendable {
    /// The library whose znode naming scheme a contender uses.
    public enum Naming: Hashable, Sendable {
        /// The scheme of Apache Curator and this library: `_c_<uuid>-lock-<number>`, or the same with another text in
        /// place of `lock`.
        case curator
        /// The scheme of go-zookeeper: `_c_<32 digits>-lock-<number>`.
        case goZookeeper
        /// The scheme of kazoo: `<32 digits>__lock__<number>`.
        case kazoo
        /// Any other scheme. This case never appears in a queue, because a znode that matches none of the other schemes
        /// is not a contender.
        case other
    }

    /// The contender's znode.
    public var node: NodePath
    /// The library whose znode naming scheme the contender uses.
    public var naming: Naming
    /// The kind of access that the contender requests.
    public var claim: Claim
    /// The contender's fencing token, which is the `czxid` of its znode. A waiter keeps this token when it becomes the
    /// holder.
    ///
    /// From ZooKeeper 3.8.4 and 3.9.2, servers hide the `Stat` of a znode that the client is not allowed to read. In
    /// that case, this token, ``entered``, ``session`` and ``version`` are all 0.
    public var fencingToken: FencingToken
    /// When the contender's znode was created, in milliseconds since 1970 according to the server's clock.
    public var entered: Int64
    /// The ID of the session that owns the znode. This is 0 for a persistent znode, which remains until it is
    /// explicitly deleted.
    public var session: Int64
    /// The version of the znode's data. Use it to delete the znode only if it has not been modified since it was read.
    public var version: Int32
    /// The contender's owner record, if it has one. Contenders that use this library always write one.
    public var owner: Owner?
    /// The description written by a contender from another library, such as kazoo's `identifier` or the address that
    /// Curator writes. This is `nil` if the znode contains no readable text.
    public var identifier: String?
    /// The revocation request that the znode contained when it was read, if any.
    public var revocation: RevocationRequest?
    /// Another lock that the contender still waits for, if it is a multi-lock at the head of this queue. It then blocks this
    /// lock, but its work has not begun. This is `nil` if the client cannot see that lock, and for contenders of 1.0.2.
    ///
    /// It is also `nil` if the multi-lock's transaction had no room for this information. `zklock ls` then does not
    /// show the contender as waiting either.
    public var awaitedLock: NodePath?
    /// The ``QueueLinks`` of a multi-lock that may have had to wait.
    var links: [NodePath]?

    /// Whether the contender left the queue between the listing and the read of its znode.
    package var hasLeft: Bool = false

    /// Whether only the znode's name is known, because the server hid the rest or the contender ``hasLeft``.
    package var isHidden: Bool { fencingToken.rawValue == 0 }

    init(_ name: ContenderName, at node: NodePath, _ stat: Stat, data: [UInt8]?) {
        self.node = node
        naming = Naming(name)
        claim = name.claim
        fencingToken = FencingToken(rawValue: stat.czxid)
        entered = stat.ctime
        session = stat.ephemeralOwner
        version = stat.version
        owner = data.flatMap(Owner.init)
        links = owner == nil ? nil : data.flatMap { QueueLinks.paths(in: $0, of: node) }
        revocation = data.flatMap(RevocationRequest.init(contenderData:))
        // Curator's revocation request replaces the data, so it is neither an owner record nor a description.
        let mayBeForeignDescription = owner == nil && revocation == nil
        identifier = mayBeForeignDescription ? data.flatMap(Self.text) : nil
    }

    /// Returns another library's data as human-readable text. Returns `nil` if the data is empty, too long or not
    /// UTF-8, or contains control characters.
    private static func text(_ data: [UInt8]) -> String? {
        guard !data.isEmpty, data.count <= Owner.maximumLabelLength, let text = String(validating: data, as: UTF8.self),
            text.unicodeScalars.allSatisfy({ $0.value >= 0x20 && $0.value != 0x7F })
        else { return nil }
        return text
    }
}

extension QueueEntry: CustomStringConvertible {
    /// A short description of the contender.
    public var description: String { owner?.description ?? identifier?.sanitized ?? String(node.name) }
}

extension QueueEntry.Naming {
    init(_ name: ContenderName) {
        self =
            switch name.naming {
            case .curator: .curator
            case .goZookeeper: .goZookeeper
            case .kazoo: .kazoo
            }
    }
}
