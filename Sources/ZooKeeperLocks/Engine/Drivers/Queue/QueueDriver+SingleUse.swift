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
        let acl = configuration.acl
        let session = entry.session
        // A path whose ACL keeps contenders out would remain with that ACL, because a container that has had no
        // child stays for five minutes, or indefinitely on servers before 3.10.
        let admitsContenders = acl.queueAccessFailure == nil && session.isKnownUsable(acl)
        // The servers may delete the path at any time. Unless a lasting znode, the *anchor*, has the same ACL,
        // recreating the path could then leave a snapshot that they cannot load (ZOOKEEPER-4689).
        guard admitsContenders, session.isAnchored(acl) else { return }
        guard ticket.reservation?.isOnlyCall(for: lockQueue.pathHash) == true else { return }
        let hadRequestedPath = withCore { exchange(&$0.driverState.hasRequestedPath, with: true) }
        guard !hadRequestedPath else { return }
        let parent = configuration.isWithinRecipe ? path.parent : nil
        if let parent {
            session.createContainer(
                parent, data: [], acl: acl, isFollowedByChild: true, deadline: deadline, owner: entry
            ) {
                [self] result in
                if case .success(let container) = result { recordCreation(of: container, entry) }
            }
        }
        protect(path, entry)
        session.createContainer(path, data: lockQueue.parentData, acl: acl, deadline: deadline, owner: entry) {
            [self] result in
            switch result {
            case .success(let container): recordCreation(of: container, entry)
            // The parent may have had no child, so create and delete one to let the servers remove the parent.
            case .failure(let failure): if let parent, failure.isTransient { session.giveChild(to: parent) }
            }
        }
    }
}
