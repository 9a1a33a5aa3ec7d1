import Logging
import ZooKeeper
import _ZooKeeperMutex

/// Keeps a private ACL in use, so that the servers can load their snapshots (ZOOKEEPER-4689).
///
/// A snapshot stores the table of ACLs before the znodes, and an ACL leaves that table with its last znode. If that znode is
/// recreated during a snapshot, the server cannot load the snapshot. Keyed locks recreate their paths
/// constantly, so a session ensures once for each ACL that their parent has it, or else an *anchor*: an empty, persistent
/// znode. Any znode protects its ACL in the whole tree. Delete this file when those servers are no longer supported.
final class ACLAnchors: Sendable {
    /// The most anchors under one parent. Their names are fixed, so that changing logins cannot add ever more.
    static let maximumCount: Int = 16
    /// The most ACLs that one session protects.
    private static let maximumACLs: Int = 1024

    /// The meaning of `ACL.creator` changes when the client adds a credential.
    private struct Key: Hashable {
        let acl: [ACL]
        let credentialCount: Int
    }

    private enum Registration { case added, alreadyAttempted, overLimit }

    private final class Warning: Sendable { let isLogged: Promise<Void> = Promise() }

    private struct Attempt: Sendable {
        /// The parent of the keys.
        let parent: NodePath
        let acl: [ACL]
        let session: Session
        let deadline: RequestDeadline
        let finish: @Sendable (RequestFailure?) -> Void
    }

    private let protected: Locked<Set<Key>> = Locked([])

    /// Protects the ACL of a keyed lock's new contender in the background, unless the session has already done so.
    ///
    /// A server cannot load a snapshot during which the last znode with an ACL was recreated (ZOOKEEPER-4689). This
    /// therefore ensures that a lasting znode has the ACL too: the parent of the keys, or an empty *anchor* below it.
    func protect(_ node: NodePath, of queue: LockQueue, in session: Session) {
        let acl = queue.configuration.acl
        let client = queue.client
        guard acl != .sharedOpen, let parent = queue.configuration.keyedParent else { return }
        let key = Key(acl: acl, credentialCount: client.credentialCount)
        let registration = protected.withLock { keys -> Registration in
            guard keys.count < Self.maximumACLs || keys.contains(key) else { return .overLimit }
            let (isNew, _) = keys.insert(key)
            return isNew ? .added : .alreadyAttempted
        }
        switch registration {
        case .alreadyAttempted: return
        case .overLimit: return Self.warn(parent, "the session uses more than \(Self.maximumACLs) ACLs", client)
        case .added: break
        }
        let (observer, _) = session.observe(delaysShutdown: true) { _ in }
        let deadline = RequestDeadline.firm(after: client.configuration.requestTimeout)
        let attempt = Attempt(parent: parent, acl: acl, session: session, deadline: deadline) { [self] failure in
            defer { session.removeObserver(observer) }
            guard let failure else { return }
            if case .ended = session.connectionStatus { return }
            if failure.mayBeRetried || failure.code == .noNode {
                // The next call tries again.
                protected.withLock { _ = $0.remove(key) }
            } else {
                Self.warn(parent, failure.detail.isEmpty ? "\(failure.code)" : failure.detail, client)
            }
        }
        // Only the servers know which identities `ACL.creator` stands for.
        session.submit(.getACL(node), deadline: deadline) { result in
            switch result {
            case .success(.acl(let stored, _)): Self.find(stored, at: nil, attempt)
            case .success: attempt.finish(.unexpectedReply)
            case .failure(let failure): attempt.finish(failure)
            }
        }
    }

    /// Searches for a znode with the `stored` ACL, and creates one at the first free name.
    ///
    /// - Parameter index: The anchor to begin with, or `nil` for the parent.
    private static func find(_ stored: [ACL], at index: Int?, _ attempt: Attempt) {
        guard index != maximumCount else {
            return attempt.finish(RequestFailure(.nodeExists, detail: "all \(maximumCount) anchors have other ACLs"))
        }
        let path = index.map { attempt.parent.appending(unchecked: "\(ChildName.anchorPrefix)\($0)") } ?? attempt.parent
        let next = index.map { $0 + 1 } ?? 0
        attempt.session.submit(.getACL(path), deadline: attempt.deadline) { result in
            switch result {
            case .success(.acl(stored, _)): attempt.finish(nil)
            // The znode has another ACL, or one that this client cannot read.
            case .success: find(stored, at: next, attempt)
            case .failure(let failure) where failure.code == .notAuthorized: find(stored, at: next, attempt)
            case .failure(let failure) where failure.code == .noNode && index != nil:
                let request = Request.create(path, data: [], mode: .persistent, acl: attempt.acl)
                attempt.session.submit(request, deadline: attempt.deadline) { result in
                    guard case .failure(let failure) = result else { return attempt.finish(nil) }
                    // If another client has just created this anchor, check its ACL.
                    if failure.code == .nodeExists { find(stored, at: index, attempt) } else { attempt.finish(failure) }
                }
            case .failure(let failure): attempt.finish(failure)
            }
        }
    }

    private static func warn(_ parent: NodePath, _ reason: String, _ client: ZooKeeperClient) {
        let isFirstWarning = client.attachments.value(of: Warning.self, Warning.init).isLogged.resolve(())
        guard isFirstWarning else { return }
        client.configuration.logger.report(
            .warning,
            """
            cannot create the znode that keeps a lock's ACL in use, so a server may be unable to load a snapshot \
            (ZOOKEEPER-4689); allow the client to create '%acl-N' under this path and delete those of retired logins, or \
            create any persistent znode with that ACL and ignore this warning
            """,
            metadata: ["zookeeper.lock.path": "\(parent)", "zookeeper.error": "\(reason)"])
    }
}
