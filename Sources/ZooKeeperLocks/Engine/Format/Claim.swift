/// What a contender asks for. It is a part of the contender's name, so a listing shows who may hold together with whom.
public enum Claim: Hashable, Sendable {
    /// The whole lock, alone.
    case exclusive
    /// The lock, together with other readers.
    case read
    /// The whole lock, alone, with the right to become a reader in the same place.
    case write
    /// This many of a semaphore's permits.
    case permits(Int)
}

/// The naming of a contender's znode, for programs that use another library on the same path. The choice decides which
/// libraries respect the contender. In any case, the names of all these libraries are recognised, and their contenders
/// are waited for.
public enum ContenderNaming: Hashable, Sendable, CaseIterable {
    /// The names of Apache Curator: `_c_<uuid>-lock-<number>`, and for a read/write lock `_c_<uuid>-__READ__<number>`
    /// and `_c_<uuid>-__WRIT__<number>`. go-zookeeper respects the first of them, and so does kazoo with
    /// `extra_lock_patterns=["lock-"]`.
    case curator
    /// The names of kazoo: `<32 digits>__lock__<number>` for its `Lock` and `WriteLock`, and `<32
    /// digits>__rlock__<number>` for its `ReadLock`. Curator and go-zookeeper do not respect these.
    case kazoo
    /// The names of go-zookeeper: `_c_<32 digits>-lock-<number>`. Curator and kazoo treat them like Curator's.
    case goZookeeper

    /// Returns the part of a name that identifies one attempt to enter.
    func identifier(_ uuid: String) -> String {
        self == .curator ? uuid : uuid.filter { $0 != "-" }
    }
}
