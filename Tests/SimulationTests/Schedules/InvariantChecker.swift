@testable import ZooKeeper
@testable import ZooKeeperLocks
@testable import ZooKeeperTestKit

/// Tracks the true state of the ensemble and records invariant violations.
struct InvariantChecker {
    struct Node: Hashable {
        var czxid: Int64
        var session: Int64
    }

    private(set) var violations: [String] = []
    /// The contenders' znodes in the newest state that any member has applied.
    var contenderNames: [String: Node] = [:] {
        didSet { queue = contenderNames.keys.compactMap(ContenderName.init).sorted { $0.precedes($1) } }
    }
    /// The same znodes in queue order. Cached because it is read after every step.
    private(set) var queue: [ContenderName] = []
    /// The witnesses in that state, and the sessions that own them.
    var witnesses: [String: Int64] = [:]
    /// Whether a contender has created a znode under the lock path since the path was last created.
    var hasHadChildren = false
    /// For each deleted znode, the zxid of a write by which it had certainly been deleted.
    var deletions: [String: Int64] = [:]
    var deletedExternally: Set<String> = []
    /// The number of times that a follower has omitted or lost a znode.
    var omissions = 0
    var deletedAt: [String: Int64] = [:]
    /// For each waiter's znode, the time at which it became eligible for the lock.
    var eligibleSince: [String: Int64] = [:]
    var newest: Int64 = 0
    /// The largest token that was granted under a valid lease.
    var lastToken: Int64 = 0
    var grants = 0
    var turns = 0
    /// The number of listings that the front of a semaphore has replaced.
    var probes = 0
    /// The number of grants to contenders that did not list the queue.
    var grantsWithoutList = 0
    /// The number of times that only a long gap between responses prevented a grant. See `LeaseIntervals.longestGap`.
    var grantsPostponedAfterGap = 0
    /// The number of connections that were replaced because of such a gap.
    var reconnectsAfterGap = 0
    /// The number of watches that were shared instead of requested.
    var watchesJoined = 0
    var sessionsEnded = 0
    var renewals = 0
    var rejectedTries = 0
    /// How often each situation has occurred.
    var situations: [FailoverSituation: Int] = [:]
    /// The name prefixes of the create requests that contenders have abandoned.
    var abandonedPrefixes: [String] = []
    /// The number of times that conflicting contenders held valid leases simultaneously.
    var overlaps = 0

    /// Whether the run continues after a violation, to show its consequences.
    var continuesAfterViolation = false
    var isDecided: Bool { !violations.isEmpty && !continuesAfterViolation }

    var isPathEmpty: Bool { contenderNames.isEmpty && witnesses.isEmpty }

    /// The contender znodes sorted by name, so that a run always produces the same trace.
    var nodesByName: [(String, Node)] { contenderNames.sorted { $0.key < $1.key } }

    mutating func report(_ violation: String) {
        violations.append(violation)
    }
}

extension World {
    /// The newest state that any member has applied.
    private var newestTree: DataTree? { model.members.values.map(\.tree).max { $0.lastZxid < $1.lastZxid } }

    /// Checks the invariants. Called after every step.
    mutating func observe() {
        if let tree = newestTree, tree.lastZxid != checker.newest {
            observe(tree)
            observeChecks()
        }
        let now = now
        var valid: [Int] = []
        for contender in contenders where contender.isInBody && !contender.isLost {
            let client = clients[contender.client]
            // A lease is tied to the session in which it was granted.
            guard client.session == contender.session else { continue }
            if !client.isValid(at: now) {
                checker.report("c\(contender.number) has not been notified by \(now) ms that its lease has ended")
            }
            if let name = contender.own?.name, checker.deletedExternally.contains(name),
                let gone = checker.deletedAt[name]
            {
                // The holder needs time to learn of the deletion. If it is disconnected, that can take the rest of its
                // lease.
                if now > gone + client.timeout {
                    checker.report("c\(contender.number) is still running although \(name) was deleted")
                }
                continue
            }
            valid.append(contender.number)
        }
        checkPromptGrants()
        checkProcesses()
        if !mayHoldTogether(valid) {
            checker.overlaps += 1
            let names = valid.map { "c\($0) (\(contenders[$0].own?.name ?? ""))" }
            checker.report(
                "\(names.joined(separator: " and ")) are in their bodies at \(now) ms, and both leases are valid")
        }
    }

    private mutating func observe(_ tree: DataTree) {
        checker.newest = tree.lastZxid
        checkLeases(tree)
        let parent = tree.nodes[Self.path]
        var children: Set<NodePath> = []
        checker.witnesses = [:]
        for child in parent?.children ?? [] {
            if Witness.isWitness(child.nameString) {
                checker.witnesses[child.nameString] = tree.nodes[child]?.stat.ephemeralOwner ?? 0
            } else {
                children.insert(child)
            }
        }
        checker.hasHadChildren = parent.map { ![0, setting.firstSequence].contains($0.childrenCreated) } ?? false
        for path in children.sorted() {
            let name = String(path.name)
            guard checker.contenderNames[name] == nil, let node = tree.nodes[path] else { continue }
            // A name can be reused after the lock path has been recreated.
            checker.deletedExternally.remove(name)
            checker.deletions[name] = nil
            checker.contenderNames[name] = InvariantChecker.Node(czxid: node.czxid, session: node.stat.ephemeralOwner)
            checkNewNode(name, node.stat.ephemeralOwner)
        }
        guard checker.contenderNames.count > children.count else { return }
        for (name, _) in checker.nodesByName where !children.contains(Self.path.appending(unchecked: name)) {
            checker.contenderNames[name] = nil
            checker.deletions[name] = tree.lastZxid
            checker.deletedAt[name] = now
            note("\(name) was deleted")
            guard parent?.czxid == tree.lastZxid, !checker.deletedExternally.contains(name) else { continue }
            for holder in contenders where holder.isInBody && !holder.isLost && holder.own?.name == name {
                checker.report("a renewal has removed the holder c\(holder.number)")
            }
        }
    }

    /// Checks that no session expires while its client's lease is still valid.
    private mutating func checkLeases(_ tree: DataTree) {
        for client in clients where client.session != 0 && tree.sessions[client.session] == nil {
            guard client.isValid(at: now) else { continue }
            let until = client.lease.clock.validUntil?.milliseconds ?? 0
            checker.report(
                "the session of client \(client.number) expired at \(now) ms, but its lease is valid until \(until) ms"
            )
        }
    }

    private mutating func checkNewNode(_ name: String, _ session: Int64) {
        note("\(name) was created")
        if ContenderName(name) == nil { checker.report("\(name) is not the name of a contender") }
        // The reader of a downgrade inherits the writer's witness, which an external client may have deleted.
        if let witness = ContenderName(name)?.witness, checker.witnesses[witness] != session, !isDowngrade(name) {
            checker.report("\(name) was created without a witness")
        }
        if checker.abandonedPrefixes.contains(where: { name.hasPrefix($0) }) { recordLateCreate(name) }
        for contender in contenders where contender.hasEnded {
            guard let uuid = contender.uuids.last, ContenderName(name)?.belongs(to: uuid) == true else { continue }
            if clients[contender.client].session == session {
                checker.report("c\(contender.number) has already ended, but \(name) was created")
            }
        }
    }

    private func isDowngrade(_ name: String) -> Bool {
        guard let reader = ContenderName(name), reader.claim == .read else { return false }
        return contenders.contains { $0.downgrades && $0.uuids.contains(where: reader.belongs) }
    }

    mutating func checkAction(_ number: Int, _ action: QueueMachine.Action) {
        let contender = contenders[number]
        func find(_ text: String) { checker.report("c\(number) \(text) at \(now) ms") }
        if contender.hasEnded { find("has already ended, but requests \(action)") }
        switch action {
        case .grant(let own):
            if contender.isInBody || contender.hasEndedBody { find("is granted twice") }
            if contender.departure != nil { find("is granted after departing") }
            checkGrant(number, own)
        case .reportExit(let departure, _):
            if contender.departure != nil { find("departs twice") }
            contenders[number].departure = departure
            if case .failed(let failure, let operation) = departure {
                find("fails: \(failure.code) \(failure.detail) (\(operation))")
            }
        case .send(.delete(let name, _)), .discard(let name):
            if !contender.uuids.contains(where: { ContenderName.isName(name, of: $0) }) {
                find("deletes \(name), which is not its own")
            }
            // A holder that has lost its lock because its znode is missing removes the witness without delay.
            let isMissing = checker.contenderNames[name] == nil
            let removesWitness = action == .discard(name) && contender.isLost && isMissing
            if contender.isInBody, !removesWitness { find("deletes \(name) during its body") }
        case .reportOrphan(let name, let failure): find("leaves \(name) behind: \(failure.code)")
        case .end:
            if contender.isInBody, !contender.isLost { find("ends during its body") }
            for (name, node) in checker.nodesByName where node.session == clients[contender.client].session {
                if contender.uuids.contains(where: { ContenderName(name)?.belongs(to: $0) == true }) {
                    find("has ended, but \(name) still exists")
                }
            }
            for uuid in contender.uuids {
                let witness = Witness.name(for: ContenderName.prefix(uuid: uuid))
                if checker.witnesses[witness] == clients[contender.client].session {
                    find("has ended, but \(witness) still exists")
                }
            }
        default: break
        }
    }

    private mutating func checkGrant(_ number: Int, _ own: QueueMachine.OwnNode) {
        let client = clients[contenders[number].client]
        func find(_ text: String) {
            checker.report("c\(number) (\(own.name), token \(own.czxid)) \(text) at \(now) ms")
        }
        checker.grants += 1
        // The response that begins a lease can arrive after the change that has ended its session.
        if let newestTree { checkLeases(newestTree) }
        if !contenders[number].hasListed { checker.grantsWithoutList += 1 }
        if let gone = checker.deletions[own.name], gone <= client.seenZxid, checker.deletedExternally.contains(own.name)
        {
            find("is granted though its client has seen a state without its node")
        }
        // A contender may not know yet that its znode was deleted externally. The check above covers what its client
        // has seen.
        guard client.isValid(at: now), !checker.deletedExternally.contains(own.name) else { return }
        let policy = contenders[number].machine.policy
        if policy.isExclusive {
            if own.czxid <= checker.lastToken { find("is granted after token \(checker.lastToken)") }
            checker.lastToken = max(checker.lastToken, own.czxid)
        }
        if let node = checker.contenderNames[own.name] {
            if node.czxid != own.czxid { find("has the wrong token (expected \(node.czxid))") }
            if node.session != client.session { find("is granted by a node of session \(node.session)") }
        } else {
            find("is granted without its node")
        }
        // A downgraded writer keeps its queue position, so order by name rather than by the zxid of the downgrade.
        let ownName = ContenderName(own.name)
        let ahead = checker.queue.filter { name in
            guard let node = checker.contenderNames[name.string] else { return false }
            if case .readWrite = setting.recipe { return ownName.map(name.precedes) ?? false }
            return node.czxid < own.czxid
        }
        if let name = blocker(of: policy, ahead) { find("is granted, but \(name.string) is ahead") }
    }
}
