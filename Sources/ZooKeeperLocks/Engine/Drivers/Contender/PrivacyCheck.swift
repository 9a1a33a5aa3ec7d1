import ZooKeeper
import _ZooKeeperMutex

/// Checks that not every client can change the paths of a recipe whose ACL is private.
///
/// Deleting a znode needs a permission on its parent, so on an open path any client could break the lock, or take it. The
/// check is sent directly ahead of the request that can lead to a grant, and so takes no further round trip.
///
/// An open path that the application has specified is an error. Below a private one, the check closes the paths of keys,
/// stripes and claims instead, because clients without the ACL keep creating those during a rolling update.
final class PrivacyCheck: Sendable {
    enum Verdict: Hashable, Sendable {
        case closed
        /// No path is open, but one does not exist.
        case missing
        /// A path is open, or the check must be repeated if the failure is transient.
        case failed(RequestFailure)

        var failure: RequestFailure? { if case .failed(let failure) = self { failure } else { nil } }
    }

    /// The paths that the application has specified, and the recipe's own paths below them.
    struct Paths: Sendable {
        var given: [NodePath]
        var inner: [NodePath] = []
    }

    private typealias Handler = @Sendable (Verdict) -> Void

    private let acl: [ACL]
    private let session: Session
    private let client: ZooKeeperClient
    private let deadline: RequestDeadline
    private let state: Locked<(verdict: Verdict?, handlers: [Handler])> = Locked((nil, []))

    /// Starts the check, or returns `nil` if `acl` is not private.
    static func start(
        of paths: @autoclosure () -> Paths, acl: [ACL], in session: Session, of client: ZooKeeperClient,
        deadline: @autoclosure () -> RequestDeadline
    ) -> PrivacyCheck? {
        guard isNeeded(for: acl) else { return nil }
        let check = PrivacyCheck(acl: acl, session: session, client: client, deadline: deadline())
        check.read(paths())
        return check
    }

    /// An ACL without any identity, such as `[.readable]`, is not private.
    static func isNeeded(for acl: [ACL]) -> Bool {
        acl != .sharedOpen && acl.publicChanges.isEmpty && acl.contains { $0.scheme != ACL.open.scheme }
    }

    private init(acl: [ACL], session: Session, client: ZooKeeperClient, deadline: RequestDeadline) {
        self.acl = acl
        self.session = session
        self.client = client
        self.deadline = deadline
    }

    /// The verdict, or `nil` if there is none yet.
    var verdict: Verdict? { state.withLock { $0.verdict } }

    /// Calls `handler` with the verdict. Once a later request has its response, only the closing of a path delays that.
    func whenDone(_ handler: @escaping @Sendable (Verdict) -> Void) {
        let verdict = state.withLock { state in
            if state.verdict == nil { state.handlers.append(handler) }
            return state.verdict
        }
        if let verdict { handler(verdict) }
    }

    private func finish(_ verdict: Verdict) {
        let handlers = state.withLock { exchange(&$0, with: (verdict, [])).handlers }
        for handler in handlers { handler(verdict) }
    }

    /// Reads the paths' ACLs. An open path fails the check if it is a given one, and is closed if it is an inner one.
    private func read(_ paths: Paths) {
        let all = paths.given + paths.inner
        session.submitAll(all.map(Request.getACL), deadline: deadline) { [self] results in
            var open: [(path: NodePath, version: Int32)] = []
            var verdict = Verdict.closed
            for (index, result) in results.enumerated() {
                switch result {
                case .success(.acl(let stored, let stat)) where !stored.publicChanges.isEmpty:
                    guard index >= paths.given.count else { return finish(.failed(openPath(all[index]))) }
                    open.append((all[index], stat.aversion))
                case .success: break
                case .failure(let failure) where failure.code == .noNode: verdict = .missing
                // The recipe's own requests report a missing permission.
                case .failure(let failure) where failure.code == .notAuthorized: break
                case .failure(let failure): return finish(.failed(failure))
                }
            }
            guard let first = open.first else { return finish(verdict) }
            // A mistyped ACL would lock every client out of the path.
            let trial = first.path.appending(unchecked: Session.transientChildName)
            session.checkUsable(acl, at: trial, deadline: deadline) { [self, open] failure in
                if let failure { finish(.failed(failure)) } else { close(open) }
            }
        }
    }

    /// Gives the recipe's ACL to its open inner paths. Fails instead if the data of one lacks the ``PathMark``, which
    /// means that an application has created or adopted it.
    private func close(_ open: [(path: NodePath, version: Int32)]) {
        session.submitAll(open.map { .get($0.path, watch: nil) }, deadline: deadline) { [self] reads in
            for case (let znode, .success(.data(let data, _))) in zip(open, reads) where !PathMark.isMarked(data) {
                return finish(.failed(openPath(znode.path)))
            }
            let writes = zip(open, reads).compactMap { znode, read -> Request? in
                (try? read.get()).map { _ in .setACL(znode.path, acl: acl, version: znode.version) }
            }
            session.submitAll(writes, deadline: deadline) { [self] results in
                // Check the earlier reads too. Their `getACL` requests are never sent, and only supply the paths.
                for case (let write, .failure(let failure)) in zip(
                    writes + open.map { .getACL($0.path) }, results + reads)
                where !failure.mayBeRetried && ![.noNode, .badVersion].contains(failure.code) {
                    return finish(.failed(openPath(write.path ?? .root)))
                }
                // A listing that has waited for these requests is stale, so the recipe repeats it, and the check.
                finish(.failed(RequestFailure(.throttled, detail: "an open path had to be closed first")))
            }
        }
    }

    private func openPath(_ path: NodePath) -> RequestFailure {
        let chroot = client.configuration.servers.drop { $0 != "/" }
        return RequestFailure(
            .invalidACL,
            detail:
                "the lock's ACL is private, but any client can change its existing path \(path); choose another path, "
                + "or close that one with client.setACL and the lock's ACL, or by logging in with zkCli.sh and running "
                + "'setAcl \(chroot == "/" ? "" : chroot)\(path) auth::cdrwa', also for a job's or result's znodes under it"
        )
    }
}

extension [ACL] {
    /// The permissions other than `read` that all clients have.
    fileprivate var publicChanges: ACL.Permissions { publicPermissions.subtracting(.read) }
}

extension MachineDriver {
    /// Starts the check for the listing or the entry that follows, if the contender's ACL is private.
    ///
    /// - Parameter queues: The paths of the queues, unless an entry follows that creates them with that ACL.
    func checkPrivacy(of queues: @autoclosure () -> [NodePath], _ entry: Entry) -> PrivacyCheck? {
        func checkedPaths() -> PrivacyCheck.Paths {
            recipeRoot.map { .init(given: [$0], inner: queues()) } ?? .init(given: queues())
        }
        return PrivacyCheck.start(
            of: checkedPaths(), acl: configuration.acl, in: entry.session, of: client, deadline: deadline)
    }
}
