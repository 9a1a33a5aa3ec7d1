public import ZooKeeper

/// One contender of a lock, as an observer sees it.
public struct QueueEntry: Hashable, Sendable {
    /// The library whose naming a contender follows.
    public enum Naming: Hashable, Sendable {
        /// `_c_<uuid>-lock-<number>`, or another marker: Apache Curator, and this library.
        case curator
        /// `_c_<32 digits>-lock-<number>`: go-zookeeper.
        case goZookeeper
        /// `<32 digits>__lock__<number>`: kazoo.
        case kazoo
        /// Any other naming. No entry of a queue has it: a znode that is not named in one of the three ways above is
        /// not a contender.
        case other
    }

    /// The contender's znode.
    public var node: NodePath
    /// The library whose naming the contender follows.
    public var naming: Naming
    /// What the contender asks for.
    public var claim: Claim
    /// The token that the contender holds with, or will hold with: the `czxid` of its znode. This and the numbers below
    /// are 0 if the znode may not be read and the servers reveal nothing about it, which is so from versions 3.8.4 and
    /// 3.9.2 on.
    public var fencingToken: FencingToken
    /// When the contender's znode was created, and its wait began, by the servers' clock, in milliseconds since 1970.
    public var entered: Int64
    /// The session that keeps the znode alive; 0 for a persistent znode, which stays until somebody deletes it.
    public var session: Int64
    /// The version of the znode's data. Use it to delete the znode only if nobody has written to it since.
    public var version: Int32
    /// The contender's record, if it wrote one. Contenders of this library do.
    public var owner: Owner?
    /// The text by which contenders of other libraries describe themselves: kazoo's `identifier`, or the address that
    /// Curator writes. `nil` if there is no readable text.
    public var identifier: String?
    /// The request to give up that was in the contender's znode when it was read; `nil` if there was none.
    public var revocation: RevocationRequest?

    /// Whether the servers reveal nothing about the znode but its name; see ``fencingToken``.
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
        revocation = data.flatMap(RevocationRequest.init(contendersData:))
        identifier = owner == nil && revocation == nil ? data.flatMap(Self.text) : nil
    }

    /// Returns the data of another library as text for people; `nil` if it is empty, too long, not UTF-8, or has
    /// control characters.
    private static func text(_ data: [UInt8]) -> String? {
        guard !data.isEmpty, data.count <= Owner.maximumLabelLength, let text = String(validating: data, as: UTF8.self),
            text.unicodeScalars.allSatisfy({ $0.value >= 0x20 && $0.value != 0x7F })
        else { return nil }
        return text
    }
}

extension QueueEntry: CustomStringConvertible {
    /// A short description of the contender.
    public var description: String { owner?.description ?? identifier?.plain ?? String(node.name) }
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
