/// Finds or creates the *anchor* of an ACL, which is an empty, persistent znode with that ACL; see ``ACLAnchors``. It is a
/// pure value, with no clock or I/O.
///
/// All clients must search the same place, or each would leave another anchor. That *folder* is `/zookeeper`, which no
/// application lists. A client that cannot create a znode there uses the topmost ancestor of its path that allows it.
package struct AnchorSearch: Sendable {
    enum Outcome: Hashable, Sendable {
        case anchored
        case impossible(reason: String)
        case interrupted(RequestFailure)
        /// The session cannot use this ACL now, which the requests for its path will report. Its next path tries again.
        case postponed

        var isFinal: Bool {
            switch self {
            case .anchored, .impossible: true
            case .interrupted, .postponed: false
            }
        }

        var temporaryFailure: RequestFailure? { if case .interrupted(let failure) = self { failure } else { nil } }
    }

    private enum Phase {
        /// A temporary znode shows how the servers store the ACL. Only they know the identities behind `ACL.creator`.
        case probing
        /// A chroot is persistent, and needs no anchor for its own ACL.
        case readingChroot(stored: [ACL])
        case reading(stored: [ACL])
        case creating(stored: [ACL])
    }

    /// The most anchors in one folder, so that changing logins cannot add ever more.
    static let nameCount: UInt64 = 1024
    /// How many consecutive names an ACL can use, beginning with one that depends on its hash.
    private static let maximumCollisions: UInt64 = 16
    private static let maximumLostConnections: Int = 3

    private let acl: [ACL]
    private let hasChroot: Bool
    private let probeNumber: UInt64
    private var folder: NodePath
    /// The folders to try after the current one, the next one last.
    private var otherFolders: [NodePath]
    private var phase: Phase = .probing
    private var collisions: UInt64 = 0
    private var lostConnections: Int = 0
    /// Why a folder has rejected the anchor, unless it only lacked a permission.
    private var rejection: ZooKeeperError.Code?

    /// - Parameter probeNumber: A random number for the name of the temporary znode.
    init(acl: [ACL], path: NodePath, hasChroot: Bool, probeNumber: UInt64) {
        self.acl = acl
        self.hasChroot = hasChroot
        self.probeNumber = probeNumber
        otherFolders = Array(sequence(first: path, next: \.parent).dropFirst())
        if !hasChroot { otherFolders.append(NodePath(unchecked: "/zookeeper")) }
        folder = otherFolders.popLast() ?? .root
        enterFolder()
    }

    /// The requests to send next, without waiting in between.
    var requests: [Request] {
        switch phase {
        case .probing:
            let probe = folder.appending(unchecked: "\(NodePath.anchorPrefix)probe-\(probeNumber)")
            return [.create(probe, data: [], mode: .ephemeral, acl: acl), .getACL(probe), .delete(probe, version: nil)]
        case .readingChroot: return [.getACL(.root)]
        case .reading(let stored): return [.getACL(anchor(for: stored))]
        case .creating(let stored): return [.create(anchor(for: stored), data: [], mode: .persistent, acl: acl)]
        }
    }

    /// Handles the results of the ``requests``, and returns `nil` if the search continues.
    mutating func handle(_ results: [RequestResult]) -> Outcome? {
        for case .failure(let failure) in results where failure.interruptsSearch {
            lostConnections += 1
            let repeats = failure.code == .connectionLost && lostConnections <= Self.maximumLostConnections
            return repeats ? nil : .interrupted(RequestFailure(failure.code, detail: failure.detail))
        }
        switch (phase, results[0]) {
        case (.probing, .failure(let failure)) where failure.code != .nodeExists: return leaveFolder(after: failure)
        case (.probing, _):
            guard case .success(.acl(let stored, _)) = results[1] else { return .postponed }
            search(for: stored)
        case (.readingChroot(let stored), .success(.acl(let found, _))) where found == stored: return .anchored
        case (.readingChroot(let stored), _): phase = .reading(stored: stored)
        case (.reading(let stored), .success(.acl(let found, _))) where found == stored: return .anchored
        case (.reading(let stored), .failure(let failure)) where failure.code == .noNode:
            phase = .creating(stored: stored)
        // The znode has another ACL, or one that this client cannot read.
        case (.reading, _):
            collisions += 1
            if collisions == Self.maximumCollisions {
                return .impossible(reason: "other anchors have its names; delete those of retired logins in \(folder)")
            }
        case (.creating, .success): return .anchored
        case (.creating(let stored), .failure(let failure)):
            guard failure.code == .nodeExists else { return leaveFolder(after: failure) }
            // Another client has just created this anchor, so check its ACL.
            phase = .reading(stored: stored)
        }
        return nil
    }

    private mutating func enterFolder() {
        collisions = 0
        if acl == .sharedOpen { search(for: acl) } else { phase = .probing }
    }

    private mutating func search(for stored: [ACL]) {
        phase = hasChroot && folder == .root ? .readingChroot(stored: stored) : .reading(stored: stored)
    }

    /// Moves to the next folder and returns `nil`, or returns the outcome if no other folder can help.
    private mutating func leaveFolder(after failure: RequestFailure) -> Outcome? {
        if [.invalidACL, .tooManyEphemeralNodes].contains(failure.code) { return .postponed }
        if ![.notAuthorized, .noNode].contains(failure.code) { rejection = failure.code }
        guard let next = otherFolders.popLast() else {
            return rejection.map { .impossible(reason: "\($0)") } ?? .postponed
        }
        folder = next
        enterFolder()
        return nil
    }

    private func anchor(for stored: [ACL]) -> NodePath {
        let text = stored.map { "\($0.permissions.rawValue):\($0.scheme):\($0.id)" }.joined(separator: ",")
        let number = (FNV1a.hash(text.utf8) &+ collisions) % Self.nameCount
        return folder.appending(unchecked: NodePath.anchorPrefix + String(number))
    }
}

extension RequestFailure {
    /// Whether the failure says nothing about the folder or the ACL.
    fileprivate var interruptsSearch: Bool {
        code.isTransient || code.endsSession || [.closed, .tlsFailed, .libraryMissing].contains(code)
            || outcomeIsUnknown
    }
}
