import Locking
import ZooKeeper

/// The drivers that all contenders of one session share. They do not retain the session, which owns them.
final class SessionServices: Sendable {
    /// Up to four requests are in flight before writes are grouped. A few concurrent locks therefore never wait for
    /// each other, and the client can prepare one transaction while the servers execute another.
    let writes = GroupCommitDriver(window: 4)
    let keys = KeyPaths()
}

extension Session {
    var services: SessionServices {
        attachment.withLock { attachment in
            // A cast from `AnyObject` only compares the classes, whereas one from the optional is a general dynamic cast.
            if let object: AnyObject = attachment, let services = object as? SessionServices { return services }
            let services = SessionServices()
            attachment = services
            return services
        }
    }
}
