import Locking
import ZooKeeper

/// The extra steps for the queues of a keyed lock, whose paths exist only while they are in use.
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

    /// Creates the queues' paths directly ahead of the request that enters them, without waiting for the responses.
    ///
    /// Entering then takes one round trip whether or not the paths exist, and another client has almost no time to
    /// delete a path in between. If a path is missing nevertheless, the machine creates it again and reports any error.
    func createPathsAhead(_ entry: Entry) {
        for path in paths {
            let request = Request.create(path, data: lockQueue.parentData, mode: .container, acl: configuration.acl)
            entry.session.submit(request, deadline: deadline) { _ in }
        }
    }

    /// Creates the keyed lock's own path if necessary, and then calls `completion` with the failure, if any.
    ///
    /// That path is persistent. The servers would delete a container whenever no key is locked, and the next contender
    /// would need several round trips.
    func createKeyedParent(_ entry: Entry, completion: @escaping @Sendable (RequestFailure?) -> Void) {
        guard let parent = configuration.keyedParent else { return completion(nil) }
        entry.session.ensureExists(parent, data: [], mode: .persistent, acl: configuration.acl, deadline: deadline) {
            // The servers check the permission first, so after `notAuthorized` the path may well exist.
            guard case .failure(let failure) = $0, failure.code != .notAuthorized else { return completion(nil) }
            completion(failure)
        }
    }

    /// Starts the deletion of the key paths, after the contender's znodes have been deleted.
    func leaveKeys() {
        guard let parent = configuration.keyedParent, let session = withCore({ $0.keySession.take() }) else { return }
        let (keys, hasWaited) = (session.services.keys, hasWaited)
        for path in paths { keys.leave(path, hasWaited: hasWaited, in: session, of: client) }
        keys.sweepIfDue(parent, in: session, requestTimeout: client.configuration.requestTimeout)
    }
}
