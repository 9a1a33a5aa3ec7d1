import ZooKeeper
import _ZooKeeperMutex

/// Deletes a contender's znodes, together with whatever else can share that transaction.
extension QueueDriver {
    /// Sends the delete of the contender's znode and its ``Witness``.
    ///
    /// - Parameter version: The parent's version, if the same transaction records the znode as the last head.
    func delete(_ name: String, recordingAt version: Int32?, _ entry: Entry) {
        if let recipeWrites = configuration.recipeWrites {
            if recipeWrites.isReleaseComplete { return entry.post(.deleted(name: name, .success(()))) }
            if let undo = recipeWrites.undo(atDeleteOf: name) { return delete(name, undoing: undo, entry) }
        }
        let session = entry.session
        let isAwaited = configuration.awaitsRelease && !takesTurns
        let exit = withCore { QueueAccess.exit(of: $0.machine, deleting: name, isAwaited: isAwaited) }
        // A grouped delete ends an uncontended hold, so a temporary path is probably unneeded.
        if exit.isGrouped, let pathVersion = beginDeletingKeyPaths(entry).first?.version {
            return leave(name, pathVersion: pathVersion, entry) { entry.post(.deleted(name: name, $0.map { _ in })) }
        }
        let lastEmptiedNumber = exit.emptiesThrough
        if let lastEmptiedNumber { entry.services.fastPaths.recordDeleteSent(sequence: lastEmptiedNumber, in: path) }
        let write = QueueWrite(path: path, kind: .leave(node: node(name)))
        if exit.isGrouped {
            entry.services.writes.submit(write, in: session, timeout: client.configuration.requestTimeout) {
                entry.driver.deleted(name, $0.map { _ in }, emptiesThrough: lastEmptiedNumber, entry)
            }
            return
        }
        let request = QueueMachine.QueueRequest.delete(name, recordingAt: version).request(on: path, .init(acl: []))
        session.submit(request, deadline: deadline) {
            entry.driver.deleted(name, $0.map { _ in }, emptiesThrough: lastEmptiedNumber, entry)
        }
        // Recording the last head can fail on a stale version, and a caller that has continued cannot wait for a retry.
        // A plain delete therefore follows immediately.
        if version != nil, !isAwaited { session.submit(write.request, deadline: deadline) { _ in } }
    }

    private func deleted(
        _ name: String, _ result: Result<Void, RequestFailure>, emptiesThrough last: Int32?, _ entry: Entry
    ) {
        if let last, case .success = result {
            entry.services.fastPaths.recordDelete(sequence: last, in: path, of: entry.session, deadline: deadline)
        }
        entry.post(.deleted(name: name, result))
    }

    /// Deletes the holder's znodes in a transaction with `operations`. The machine regards the lock as held until the
    /// ordinary release, which sends no request if that transaction has succeeded.
    func release(_ name: String, with operations: [Transaction.Operation], handler: @escaping GroupCommitDriver.Handler)
    {
        guard let entry = withCore(\.entry), let recipeWrites = configuration.recipeWrites else {
            return handler(.failure(RequestFailure(.noNode)))
        }
        recipeWrites.recordReleaseSent()
        let pathVersion = hasWaited ? nil : beginDeletingKeyPaths(entry).first?.version
        leave(name, pathVersion: pathVersion, joining: .init(after: operations), entry) { result in
            if case .success = result { recipeWrites.recordReleaseComplete() }
            handler(result)
        }
    }

    /// Deletes the contender's znodes together with the queue's path and the recipe's znodes, or alone if those must stay.
    private func delete(_ name: String, undoing undo: [Transaction.Operation], _ entry: Entry) {
        // An entry has created the path for this recipe, so its data is at most a record of the last head.
        let anyVersion: Int32 = -1
        let write = QueueWrite(
            path: path, kind: .leave(node: node(name), pathVersion: anyVersion), joining: .init(after: undo))
        // A path may be deleted only once its ACL has an anchor.
        entry.session.anchor(configuration.acl, for: path, deadline: deadline) { [self] _ in
            _ = beginDeletingKeyPaths(entry)
            // A waiter makes this write fail, so it joins no group.
            entry.session.submit(write.request, deadline: deadline) { [self] result in
                guard case .failure(let failure) = result else { return entry.post(.deleted(name: name, .success(()))) }
                cancelDeletingKeyPaths(after: failure, causedBy: nil, entry)
                guard failure.failedOperation != nil else { return entry.post(.deleted(name: name, .failure(failure))) }
                submit(.delete(name), in: 0, entry) { .deleted(name: name, $0.map { _ in }) }
            }
        }
    }

    /// Deletes the contender's znodes together with the queue's path, and again without the path if that must stay.
    private func leave(
        _ name: String, pathVersion: Int32?, joining joined: QueueWrite.Joined? = nil, _ entry: Entry,
        handler: @escaping GroupCommitDriver.Handler
    ) {
        let write = QueueWrite(path: path, kind: .leave(node: node(name), pathVersion: pathVersion), joining: joined)
        entry.services.writes.submit(write, in: entry.session, timeout: client.configuration.requestTimeout) {
            [self] result in
            guard case .failure(let failure) = result else { return handler(result) }
            let mustKeepPath = write.hasFailedAtPath(failure)
            cancelDeletingKeyPaths(after: failure, causedBy: mustKeepPath ? 0 : nil, entry)
            guard mustKeepPath else { return handler(result) }
            // Another contender is probably waiting, so this write does not wait for a group.
            let plain = QueueWrite(path: path, kind: .leave(node: node(name)), joining: joined)
            entry.session.submit(plain.request, deadline: deadline) { handler(plain.outcome(of: $0)) }
        }
    }
}
