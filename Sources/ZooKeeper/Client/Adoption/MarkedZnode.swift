/// A znode whose data has a ``PathMark``, and the writes with which an application *adopts* it. It is a pure value.
///
/// Every write of an application follows one rule: **a call that reports success has the same lasting effect, whether or
/// not a lock created the znode first.** A call that would have created a marked znode therefore stores its data and ACL
/// there. Any call that needs the znode to last gives it a ``KeeperChild``, which also shows that it has been adopted.
///
/// | Write | Where the rule is applied |
/// |---|---|
/// | Creating a znode | `ZooKeeperClient+Creation.swift` |
/// | Replacing its data or ACL | `ZooKeeperClient+Overwriting.swift` |
/// | Creating or deleting it in a transaction, and deleting it | ``AdaptedTransaction`` |
///
/// The recipes' own writes bypass the rule; see ``DirectWrites``.
struct MarkedZnode: Sendable {
    /// The detail of an error if the servers deny an adoption.
    static let missingPermission: String =
        "a lock has created this znode, so the servers delete it with its data and ACL once it is empty; grant the "
        + "permissions 'create', 'delete' and 'write' on it, and 'admin' to change its ACL, or use another znode"

    let path: NodePath
    let data: [UInt8]
    let stat: Stat

    init?(_ path: NodePath, data: [UInt8], stat: Stat) {
        guard PathMark.isMarked(data), PathMark.mayBeMarked(stat) else { return nil }
        self.path = path
        self.data = data
        self.stat = stat
    }

    /// Whether the znode stores a number of permits or stripes, which an adoption must preserve.
    var storesSettings: Bool { PathMark.storesSettings(data) }

    /// Whether an application may have created the znode, because a recipe also writes its settings to an empty one. The
    /// servers do not reveal containers, so such a znode gets a keeper, but keeps its ACL.
    var mayBeApplications: Bool { storesSettings && stat.version != 0 }

    /// Returns whether an earlier call has adopted the znode as a container, which gives it no keeper.
    func isAdopted(as mode: CreateMode) -> Bool { mode == .container && stat.aversion != 0 }

    /// Returns the data after an adoption.
    func data(afterStoring newData: [UInt8]) -> [UInt8] { storesSettings ? data : newData }

    /// Returns why a create with these arguments cannot have its usual effect, or `nil` if it can.
    func obstacle(toStoring newData: [UInt8], mode: CreateMode) -> String? {
        guard mode == .persistent || mode == .container else {
            return
                "a lock has created this znode, which cannot become ephemeral or get a time to live: use another znode"
        }
        guard storesSettings, !newData.isEmpty else { return nil }
        return "this znode stores the number of permits or stripes of a lock: use another znode for the data"
    }

    /// Returns the operations that adopt the znode. They fail with `nodeExists` if another client has kept it first.
    func adoption(storing newData: [UInt8], mode: CreateMode) -> [Transaction.Operation] {
        // The holders of a busy lock change the version faster than a distant client can read it.
        let version = PathMark.recordsHolder(data) ? nil : stat.version
        let write = Transaction.Operation.set(path, data: data(afterStoring: newData), version: version)
        return (mode == .persistent ? KeeperChild.creation(under: path) : []) + [write]
    }
}
