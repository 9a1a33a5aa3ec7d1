import Locking
import ZooKeeper

/// The drivers that all contenders of one session share. They do not retain the session, which owns them.
final class SessionServices: Sendable {
    /// Up to four requests are in flight before writes are grouped. A few concurrent locks therefore never wait for
    /// each other, and the client can prepare one transaction while the servers execute another.
    let writes = GroupCommitDriver(window: 4)
    let keys = KeyPaths()
    /// Each session has its own seed, so that copies of one process image do not produce the same names.
    let uuids = Locked(RandomUUID.Series())
}

extension Session {
    var services: SessionServices { attachments.value(of: SessionServices.self, SessionServices.init) }
}
