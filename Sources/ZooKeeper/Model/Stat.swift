/// The metadata of a znode.
public struct Stat: Hashable, Sendable {
    /// The ID of the transaction that created the znode. Transaction IDs increase over the life of the whole ensemble.
    public var czxid: Int64
    /// The ID of the transaction that last changed the data.
    public var mzxid: Int64
    /// The ID of the transaction that last changed the list of children.
    public var pzxid: Int64
    /// The time when the znode was created, in milliseconds since the Unix epoch according to the server's clock.
    public var ctime: Int64
    /// The time when the data last changed, in milliseconds since the Unix epoch according to the server's clock.
    public var mtime: Int64
    /// The number of changes to the data.
    public var version: Int32
    /// The number of changes to the list of children.
    public var cversion: Int32
    /// The number of changes to the ACL.
    public var aversion: Int32
    /// The ID of the session that owns an ephemeral znode; 0 for all other znodes.
    public var ephemeralOwner: Int64
    /// The length of the data in bytes.
    public var dataLength: Int32
    /// The number of children.
    public var numChildren: Int32

    /// Creates a `Stat` for use in tests.
    public init(
        czxid: Int64 = 0,
        mzxid: Int64 = 0,
        pzxid: Int64 = 0,
        ctime: Int64 = 0,
        mtime: Int64 = 0,
        version: Int32 = 0,
        cversion: Int32 = 0,
        aversion: Int32 = 0,
        ephemeralOwner: Int64 = 0,
        dataLength: Int32 = 0,
        numChildren: Int32 = 0
    ) {
        self.czxid = czxid
        self.mzxid = mzxid
        self.pzxid = pzxid
        self.ctime = ctime
        self.mtime = mtime
        self.version = version
        self.cversion = cversion
        self.aversion = aversion
        self.ephemeralOwner = ephemeralOwner
        self.dataLength = dataLength
        self.numChildren = numChildren
    }
}
