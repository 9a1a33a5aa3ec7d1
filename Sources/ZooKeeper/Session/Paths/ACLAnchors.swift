import Logging
import _ZooKeeperMutex

/// Keeps the ACLs of recreated paths in use, so that the servers can load their snapshots (ZOOKEEPER-4689).
///
/// A snapshot stores the table of ACLs before the znodes, and an ACL leaves that table with its last znode. If that znode is
/// recreated during a snapshot, the server cannot load the snapshot. Before a session's first path with some ACL can be
/// deleted, an ``AnchorSearch`` therefore ensures that a lasting znode has that ACL too. Any znode protects its ACL in the
/// whole tree. Delete this file when those servers are no longer supported.
///
/// The bug has been seen with Debian's 3.8.0 and with 3.9.5. According to the servers' source code, it also affects
/// 3.8.4, 3.9.2, 3.10.0 and later. It applies to the open ACL too. `ACL.creator` is a different ACL for each login, so each
/// login has its own anchor.
///
/// An ACL whose paths only 1.0.2 and earlier create remains exposed. A running session does not notice that its anchor
/// was deleted, or that its chroot has another ACL.
struct ACLAnchors: Sendable {
    /// The most ACLs that one session protects.
    fileprivate static let maximumACLs: Int = 1024

    /// The meaning of `ACL.creator` changes when the session adds a credential.
    fileprivate struct Key: Hashable {
        let acl: [ACL]
        let loginCount: Int
    }

    fileprivate struct Waiter: Sendable { let completion: @Sendable (RequestFailure?) -> Void }

    fileprivate enum Registration { case settled, joinedSearch, needsSearch(Key), overLimit }

    fileprivate var loginCount: Int = 0
    /// The ACLs that have an anchor, or cannot get one.
    private var settled: Set<Key> = []
    /// The latest of those, which spares most new keys the hashing of their ACL.
    private var latest: Key?
    fileprivate var searches: [Key: [Waiter]] = [:]
    fileprivate var hasWarned: Bool = false

    mutating func recordLogin() { loginCount += 1 }

    fileprivate func key(for acl: [ACL]) -> Key { Key(acl: acl, loginCount: loginCount) }

    fileprivate func isSettled(_ key: Key) -> Bool { key == latest || settled.contains(key) }

    fileprivate mutating func register(_ waiter: Waiter?, for acl: [ACL]) -> Registration {
        let key = key(for: acl)
        if isSettled(key) { return .settled }
        let isSearching = searches[key] != nil
        guard isSearching || settled.count + searches.count < Self.maximumACLs else { return .overLimit }
        searches[key, default: []] += waiter.map { [$0] } ?? []
        return isSearching ? .joinedSearch : .needsSearch(key)
    }

    fileprivate mutating func endSearch(for key: Key, isSettled: Bool) -> [Waiter] {
        if isSettled {
            settled.insert(key)
            latest = key
        }
        return searches.removeValue(forKey: key) ?? []
    }
}

extension Session {
    /// Returns whether a path with this ACL can be created without first calling ``anchor(_:for:deadline:completion:)``.
    package func isAnchored(_ acl: [ACL]) -> Bool { anchors.withLock { $0.isSettled($0.key(for: acl)) } }

    package var isSearchingForAnchor: Bool { anchors.withLock { !$0.searches.isEmpty } }

    /// Ensures in the background that a lasting znode has the ACL of `path`, unless the session has already done so.
    package func anchor(_ acl: [ACL], for path: NodePath) { anchor(acl, for: path, waiter: nil) }

    /// Does the same as ``anchor(_:for:)``, and then calls `completion`.
    ///
    /// - Parameter completion: Receives a failure only if a retry can succeed. If the ACL cannot get an anchor, the
    ///   session logs a warning, and the caller continues.
    package func anchor(
        _ acl: [ACL], for path: NodePath, deadline: RequestDeadline,
        completion: @escaping @Sendable (RequestFailure?) -> Void
    ) {
        guard !isAnchored(acl) else { return completion(nil) }
        // Other calls share the search, so it outlasts this one's deadline.
        let outcome = Promise<Void>()
        let timer = TimerThread.shared.schedule(atUptime: deadline.due) { [self] in
            if outcome.resolve(()) { completion(RequestFailure(.requestTimedOut, detail: timeoutDetail)) }
        }
        let waiter = ACLAnchors.Waiter { failure in
            TimerThread.shared.cancel(timer)
            if outcome.resolve(()) { completion(failure) }
        }
        anchor(acl, for: path, waiter: waiter)
    }

    /// Anchors the ACL of each persistent znode that a transaction creates, in order, and stops at the first failure.
    package func anchor(
        creationsIn operations: ArraySlice<Transaction.Operation>, deadline: RequestDeadline,
        completion: @escaping @Sendable (RequestFailure?) -> Void
    ) {
        for index in operations.indices {
            guard case .create(let path, _, .persistent, let acl) = operations[index] else { continue }
            if acl == KeeperChild.acl || isAnchored(acl) { continue }
            return anchor(acl, for: path, deadline: deadline) { [self] failure in
                guard failure == nil else { return completion(failure) }
                anchor(creationsIn: operations[(index + 1)...], deadline: deadline, completion: completion)
            }
        }
        completion(nil)
    }

    private func anchor(_ acl: [ACL], for path: NodePath, waiter: ACLAnchors.Waiter?) {
        switch anchors.withLock({ $0.register(waiter, for: acl) }) {
        case .joinedSearch: break
        case .settled: waiter?.completion(nil)
        case .overLimit:
            warnAboutAnchor(for: path, "the session uses more than \(ACLAnchors.maximumACLs) ACLs")
            waiter?.completion(nil)
        case .needsSearch(let key):
            // The observer ignores all events. It only makes a graceful shutdown wait for the search.
            let (observer, _) = observe(delaysShutdown: true) { _ in }
            let search = AnchorSearch(
                acl: acl, path: path, hasChroot: prefixLength > 0, probeNumber: .random(in: 0 ... .max))
            run(search) { [self] outcome in
                defer { removeObserver(observer) }
                if case .impossible(let reason) = outcome { warnAboutAnchor(for: path, reason) }
                let waiters = anchors.withLock { $0.endSearch(for: key, isSettled: outcome.isFinal) }
                for waiter in waiters { waiter.completion(outcome.temporaryFailure) }
            }
        }
    }

    private func run(_ search: AnchorSearch, completion: @escaping @Sendable (AnchorSearch.Outcome) -> Void) {
        submitAll(search.requests, deadline: .keepingPlace(after: timeout)) { [self] results in
            var search = search
            if let outcome = search.handle(results) { completion(outcome) } else { run(search, completion: completion) }
        }
    }

    private func warnAboutAnchor(for path: NodePath, _ reason: String) {
        let hasWarned = anchors.withLock { exchange(&$0.hasWarned, with: true) }
        guard !hasWarned else { return }
        logger.report(
            .warning,
            """
            cannot create the znode that keeps a lock's ACL in use, so a server may be unable to load a snapshot \
            (ZOOKEEPER-4689); create any persistent znode with that ACL, and then ignore this warning
            """,
            metadata: ["zookeeper.lock.path": "\(path)", "zookeeper.error": "\(reason)"])
    }
}
