import ZooKeeper
import _ZooKeeperMutex

/// The extra steps for a queue that is rarely used twice; see ``QueueConfiguration/isSingleUse``.
///
/// Its paths are containers, which the servers may delete whenever they are empty. The machine therefore already handles
/// every outcome of these steps.
extension QueueDriver {
    /// Creates the paths of a queue that is rarely used twice, and so probably does not exist. This happens once, ahead
    /// of the entry and without waiting for the responses, unless another contender of the session is doing it.
    func createSingleUsePaths(_ entry: Entry) {
        // A path whose ACL keeps contenders out would remain with that ACL, because the servers do not delete a
        // container that has never had a child.
        guard ticket.reservation?.isOnlyCall(for: lockQueue.pathHash) == true,
            configuration.acl.queueAccessFailure == nil, entry.session.isKnownUsable(configuration.acl)
        else { return }
        let hadRequestedPath = withCore { exchange(&$0.driverState.hasRequestedPath, with: true) }
        guard !hadRequestedPath else { return }
        expectNewPath(ofQueue: 0)
        if configuration.isWithinRecipe, let parent = path.parent {
            let request = Request.create(parent, data: [], mode: .container, acl: configuration.acl)
            entry.session.submit(request, deadline: deadline, owner: entry) { _ in }
        }
        let request = Request.create(path, data: lockQueue.parentData, mode: .container, acl: configuration.acl)
        entry.session.submit(request, deadline: deadline, owner: entry) { [self] result in
            if case .success = result { withCore { $0.driverState.hasCreatedPath = true } }
        }
    }

    /// The position of the path's deletion in the transaction of ``deleteWithPath(_:_:)``.
    private static let pathDeletionIndex = 1

    /// Deletes the contender's znode together with the queue's path, or alone if the path must stay.
    func deleteWithPath(_ name: String, _ entry: Entry) {
        let node = node(name)
        let finish: @Sendable (RequestResult) -> Void = { entry.post(.deleted(name: name, $0.map { _ in })) }
        // The path stays if it has another child, or if its version shows that a client has written to its data.
        entry.session.submit(.commit([.delete(node, version: nil), .delete(path, version: 0)]), deadline: deadline) {
            [self] result in
            guard case .failure(let failure) = result, failure.failedOperation == Self.pathDeletionIndex else {
                return finish(result)
            }
            entry.session.submit(.delete(node, version: nil), deadline: deadline, handler: finish)
        }
    }
}
