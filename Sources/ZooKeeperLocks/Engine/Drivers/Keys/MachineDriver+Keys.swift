import Locking
import ZooKeeper

/// The extra steps for the queues of a keyed lock, whose paths exist only while they are in use. For other recipes,
/// these methods do nothing.
extension MachineDriver {
    /// Registers the contender's keys with its session. Only the first call in each session has an effect.
    func joinKeys(_ entry: Entry) {
        guard configuration.keyedParent != nil else { return }
        let isNew = withCore { core in
            defer { core.keySession = entry.session }
            return core.keySession !== entry.session
        }
        guard isNew else { return }
        entry.session.services.keys.table.withLock { table in
            for path in paths { table.join(path) }
        }
    }

    /// Creates the key paths directly ahead of the request that enters their queues, without waiting for the responses.
    ///
    /// Entering then takes one round trip whether or not the paths exist, and another client has almost no time to
    /// delete a path in between. If a path is missing nevertheless, the machine creates it again and reports any error.
    func createKeyPaths(_ entry: Entry) {
        guard configuration.keyedParent != nil else { return }
        for path in paths {
            let request = Request.create(path, data: ParentData.empty, mode: .container, acl: configuration.acl)
            entry.session.submit(request, deadline: deadline) { _ in }
        }
    }

    /// Creates the keyed lock's own path if necessary, and then calls `body`.
    ///
    /// That path is persistent. The servers would delete a container whenever no key is locked, and the next contender
    /// would need several round trips. A failure is left to `body`, which creates a key's path and reports the cause.
    func withKeyedParent(_ entry: Entry, _ body: @escaping @Sendable () -> Void) {
        guard let parent = configuration.keyedParent else { return body() }
        entry.session.ensureExists(parent, data: [], mode: .persistent, acl: configuration.acl, deadline: deadline) {
            _ in
            body()
        }
    }

    /// Starts the deletion of the key paths, after the contender's znodes have been deleted.
    func leaveKeys() {
        guard let parent = configuration.keyedParent, let session = withCore({ $0.keySession.take() }) else { return }
        let (keys, hasWaited) = (session.services.keys, hasWaited)
        for path in paths { keys.leave(path, hasWaited: hasWaited, in: session, deadline: deadline) }
        keys.sweepIfDue(parent, in: session, requestTimeout: client.configuration.requestTimeout)
    }
}
