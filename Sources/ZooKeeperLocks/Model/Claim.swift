/// The kind of access that a contender requests. The claim is encoded in the name of the contender's znode, so a
/// listing of the queue shows which contenders may hold the lock at the same time.
public enum Claim: Hashable, Sendable {
    /// Exclusive access to the lock.
    case exclusive
    /// Access that is shared with other readers.
    case read
    /// Exclusive access that can be downgraded to read access without losing the position in the queue.
    case write
    /// The given number of a semaphore's permits.
    case permits(Int)
}

/// The naming scheme for a contender's znode, for sharing a lock path with applications that use another library.
///
/// The scheme determines which other libraries recognize this library's contenders. Whichever scheme you choose, this
/// library recognizes the contenders of all three libraries and waits for them.
///
/// Because the libraries can share a queue, you can migrate one application at a time. The repository's
/// `Tests/Programs/Interop/README.md` lists the tested versions of each library.
public enum ContenderNaming: Hashable, Sendable, CaseIterable {
    /// Apache Curator's scheme: `_c_<uuid>-lock-<number>` for a mutex, and `_c_<uuid>-__READ__<number>` and
    /// `_c_<uuid>-__WRIT__<number>` for a read-write lock. go-zookeeper recognizes the mutex name, and so does kazoo
    /// when configured with `extra_lock_patterns=["lock-"]`.
    case curator
    /// kazoo's scheme: `<32 digits>__lock__<number>` for its `Lock` and `WriteLock`, and `<32 digits>__rlock__<number>`
    /// for its `ReadLock`. Curator and go-zookeeper do not recognize these names.
    case kazoo
    /// go-zookeeper's scheme: `_c_<32 digits>-lock-<number>`. Curator and kazoo treat these names like Curator's.
    case goZookeeper

    /// Returns `uuid` in the form that this scheme uses in znode names.
    func identifier(_ uuid: String) -> String {
        self == .curator ? uuid : uuid.filter { $0 != "-" }
    }
}
