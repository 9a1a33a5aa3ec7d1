import Glibc
import Testing
import ZooKeeper

@testable import ZooKeeperLocks

extension SimulationTests {
    /// Explores every reachable state of small configurations.
    @Suite(.serialized) struct ExhaustiveTests {
        struct Case: Sendable, CustomTestStringConvertible {
            var title: String
            var bounds: SmallWorld.Bounds
            /// Whether the state space is small enough to explore in a debug build.
            var isSmall = false
            var testDescription: String { title }
        }

        /// A plain lock needs the last head only behind three other contenders. Every second holder records itself, so the
        /// deciding record is the second predecessor's at first, and that of its neighbours after one release.
        static let lastHeadCases: [Case] = [
            Case(
                title: "4 queued clients without faults",
                bounds: .init(clients: [0, 1, 2, 3], breaks: 0, cancellations: 0, lag: 2, queuedAfterReleases: 0),
                isSmall: true),
            Case(
                title: "4 queued clients, 1 gives up",
                bounds: .init(clients: [0, 1, 2, 3], breaks: 0, cancellations: 1, lag: 1, queuedAfterReleases: 0)),
            Case(
                title: "4 queued clients after a release, 1 gives up, and the holder writes no record",
                bounds: .init(
                    clients: [3, 0, 1, 2, 3], breaks: 0, cancellations: 1, lag: 1, queuedAfterReleases: 1,
                    omitsRecord: 1)),
            Case(
                title: "4 queued clients after a release, 1 gives up, and the third writes no record",
                bounds: .init(
                    clients: [3, 0, 1, 2, 3], breaks: 0, cancellations: 1, lag: 1, queuedAfterReleases: 1,
                    omitsRecord: 3)),
            Case(
                title: "4 queued clients, 1 lost connection",
                bounds: .init(clients: [0, 1, 2, 3], breaks: 1, cancellations: 0, lag: 1, queuedAfterReleases: 0)),
            Case(
                title: "4 queued contenders of 2 sessions, 1 lost connection, 1 gives up",
                bounds: .init(clients: [0, 0, 1, 1], breaks: 1, cancellations: 1, lag: 1, queuedAfterReleases: 0)),
            Case(
                title: "4 queued contenders: 3 writers, of which 1 may downgrade, and 1 reader",
                bounds: .init(
                    clients: [0, 1, 2, 3], breaks: 0, cancellations: 0, lag: 1,
                    policies: [.write, .write, .write, .read], downgrades: 1, queuedAfterReleases: 0)),
        ]

        /// A writer watches all readers directly ahead of it, and relies on the record of the writer ahead of those.
        static let writerCases: [Case] = [
            writerCase("3 writers", [.write, .write, .write], isSmall: true),
            writerCase("3 writers, 1 gives up", [.write, .write, .write], cancellations: 1),
            writerCase("3 writers, 1 lost connection", [.write, .write, .write], breaks: 1),
            writerCase(
                "a writer, a reader and a writer, 1 gives up", [.write, .write, .read, .write], releases: 1,
                cancellations: 1),
            writerCase(
                "a writer, a reader and a writer, 1 lost connection", [.write, .write, .read, .write], releases: 1,
                breaks: 1),
            Case(
                title: "writer's record: 2 readers and a writer, 1 gives up",
                bounds: .init(
                    clients: [0, 1, 2], breaks: 0, cancellations: 1, lag: 1, policies: [.read, .read, .write])),
        ]

        /// - Parameter releases: How many contenders leave before the search starts. Only a writer that has waited records itself.
        private static func writerCase(
            _ title: String, _ policies: [QueuePolicy], releases: Int = 0, breaks: Int = 0, cancellations: Int = 0,
            isSmall: Bool = false
        ) -> Case {
            let bounds = SmallWorld.Bounds(
                clients: Array(policies.indices), breaks: breaks, cancellations: cancellations, lag: 1,
                policies: policies, downgrades: 1, queuedAfterReleases: releases)
            return Case(title: "writer's record: \(title), of which 1 may downgrade", bounds: bounds, isSmall: isSmall)
        }

        /// A server omits or has lost the oldest contenders, so that only their witnesses show them.
        static let replayCases: [Case] = [
            Case(
                title: "replay bug, 2 queued clients",
                bounds: .init(
                    clients: [0, 1], breaks: 0, cancellations: 0, reloads: 1, lag: 2, queuedAfterReleases: 0),
                isSmall: true),
            Case(
                title: "replay bug, 2 clients, 1 gives up",
                bounds: .init(clients: [0, 1], breaks: 0, cancellations: 1, reloads: 1, lag: 2)),
            Case(
                title: "replay bug, 2 clients, 1 lost connection",
                bounds: .init(clients: [0, 1], breaks: 1, cancellations: 0, reloads: 1, lag: 1)),
            Case(
                title: "replay bug, 2 clients, 1 node deleted externally",
                bounds: .init(clients: [0, 1], breaks: 0, cancellations: 0, deletions: 1, reloads: 1, lag: 1)),
            Case(
                title: "replay bug, 2 queued clients, 1 session expires",
                bounds: .init(
                    clients: [0, 1], breaks: 0, expiries: 1, cancellations: 0, reloads: 1, lag: 1,
                    queuedAfterReleases: 0)),
            Case(
                title: "replay bug, 2 queued clients, 2 restarts",
                bounds: .init(clients: [0, 1], breaks: 0, cancellations: 0, reloads: 2, lag: 1, queuedAfterReleases: 0)),
            Case(
                title: "replay bug, 3 queued clients",
                bounds: .init(
                    clients: [0, 1, 2], breaks: 0, cancellations: 0, reloads: 1, lag: 1, queuedAfterReleases: 0)),
            Case(
                title: "replay bug, 2 clients, 1 on the fast path",
                bounds: .init(
                    clients: [0, 1], breaks: 0, cancellations: 0, reloads: 1, lag: 1, fastPath: .init(),
                    startsOnFastPath: true)),
            Case(
                title: "replay bug, a writer that downgrades, and a writer",
                bounds: .init(
                    clients: [0, 1], breaks: 0, cancellations: 0, reloads: 1, lag: 1, policies: [.write, .write],
                    downgrades: 1)),
            Case(
                title: "replay bug, a semaphore of 1, 3 queued clients",
                bounds: .init(
                    clients: [0, 1, 2], breaks: 0, cancellations: 0, reloads: 1, lag: 1,
                    policies: [.permits(1, of: 1), .permits(1, of: 1), .permits(1, of: 1)], queuedAfterReleases: 0)),
        ]

        /// A contender that is deleted without its witness blocks the queue until its owner deletes that too.
        static let deletionCases: [Case] = [
            Case(
                title: "deletion of a contender, 3 queued clients",
                bounds: .init(
                    clients: [0, 1, 2], breaks: 0, cancellations: 0, deletions: 1, lag: 1, queuedAfterReleases: 0)),
            Case(
                title: "deletion of a contender, a semaphore of 1, 3 queued clients",
                bounds: .init(
                    clients: [0, 1, 2], breaks: 0, cancellations: 0, deletions: 1, lag: 1,
                    policies: [.permits(1, of: 1), .permits(1, of: 1), .permits(1, of: 1)], queuedAfterReleases: 0)),
            Case(
                title: "deletion of a contender and its witness, 2 clients, 1 lost connection",
                bounds: .init(
                    clients: [0, 1], breaks: 1, cancellations: 0, deletions: 1, deletesWitnesses: true, lag: 1)),
        ]

        static let cases: [Case] =
            lastHeadCases + writerCases + replayCases + deletionCases + [
                Case(
                    title: "2 clients, 1 lost connection",
                    bounds: .init(clients: [0, 1], breaks: 1, cancellations: 0, lag: 2),
                    isSmall: true),
                Case(
                    title: "2 clients, 1 lost connection, 1 gives up",
                    bounds: .init(clients: [0, 1], breaks: 1, cancellations: 1, lag: 3)),
                Case(
                    title: "2 clients, 1 lost connection, 1 session expires",
                    bounds: .init(clients: [0, 1], breaks: 1, expiries: 1, cancellations: 0, lag: 2)),
                Case(
                    title: "2 clients, no parent, 1 removal of the path",
                    bounds: .init(
                        clients: [0, 1], breaks: 0, cancellations: 1, pathRemovals: 1, lag: 3, hasParent: false)),
                Case(
                    title: "2 clients, 1 node deleted externally, 1 lost connection",
                    bounds: .init(clients: [0, 1], breaks: 1, cancellations: 0, deletions: 1, lag: 2)),
                Case(
                    title: "2 contenders of one session, 1 lost connection, 1 session expires, 1 gives up",
                    bounds: .init(clients: [0, 0], breaks: 1, expiries: 1, cancellations: 1, lag: 3)),
                Case(
                    title: "2 contenders of one session and 1 of another",
                    bounds: .init(clients: [0, 0, 1], breaks: 0, cancellations: 1, lag: 2)),
                Case(
                    title: "3 contenders of one session, 1 lost connection, 1 node deleted externally",
                    bounds: .init(clients: [0, 0, 0], breaks: 1, cancellations: 0, deletions: 1, lag: 1)),
                Case(
                    title: "3 contenders of one session, 1 lost connection, 1 gives up",
                    bounds: .init(clients: [0, 0, 0], breaks: 1, cancellations: 1, lag: 1)),
                Case(
                    title: "a writer that downgrades, and a writer; 1 lost connection",
                    bounds: .init(
                        clients: [0, 1], breaks: 1, cancellations: 0, lag: 2, policies: [.write, .write], downgrades: 1)
                ),
                Case(
                    title: "a writer that downgrades, and a writer",
                    bounds: .init(
                        clients: [0, 1], breaks: 0, cancellations: 0, lag: 2, policies: [.write, .write], downgrades: 1),
                    isSmall: true),
                Case(
                    title: "a writer that downgrades, and a writer of the same session",
                    bounds: .init(
                        clients: [0, 0], breaks: 0, cancellations: 0, lag: 2, policies: [.write, .write], downgrades: 1),
                    isSmall: true),
                Case(
                    title: "a writer that downgrades, and a reader; 1 session expires",
                    bounds: .init(
                        clients: [0, 1], breaks: 0, expiries: 1, cancellations: 0, lag: 2, policies: [.write, .read],
                        downgrades: 1)),
                Case(
                    title: "2 writers, of which 1 may downgrade, and 1 reader",
                    bounds: .init(
                        clients: [0, 1, 2], breaks: 0, cancellations: 0, lag: 1, policies: [.write, .write, .read],
                        downgrades: 1)),
                Case(
                    title: "a writer that downgrades, and 2 plain locks, all queued",
                    bounds: .init(
                        clients: [0, 1, 2], breaks: 0, cancellations: 0, lag: 1,
                        policies: [.write, .exclusive, .exclusive], downgrades: 1, queuedAfterReleases: 0)),
                Case(
                    title: "a writer that downgrades, a plain lock of its session and 1 of another, all queued",
                    bounds: .init(
                        clients: [0, 0, 1], breaks: 0, cancellations: 0, lag: 1,
                        policies: [.write, .exclusive, .exclusive], downgrades: 1, queuedAfterReleases: 0),
                    isSmall: true),
                Case(
                    title: "a semaphore of 1, 2 clients, 1 lost connection, 1 gives up",
                    bounds: .init(
                        clients: [0, 1], breaks: 1, cancellations: 1, lag: 2,
                        policies: [.permits(1, of: 1), .permits(1, of: 1)])),
                Case(
                    title: "a semaphore of 2, 3 clients of which 1 requests both permits",
                    bounds: .init(
                        clients: [0, 1, 2], breaks: 0, cancellations: 0, lag: 2,
                        policies: [.permits(2, of: 2), .permits(1, of: 2), .permits(1, of: 2)])),
                Case(
                    title: "2 clients, 1 on the fast path, 1 lost connection, 1 removal of the path",
                    bounds: .init(
                        clients: [0, 1], breaks: 1, cancellations: 0, pathRemovals: 1, lag: 2, fastPath: .init(),
                        startsOnFastPath: true)),
                Case(
                    title: "2 clients, 1 on the fast path, 1 removal of the path",
                    bounds: .init(
                        clients: [0, 1], breaks: 0, cancellations: 0, pathRemovals: 1, lag: 2, fastPath: .init(),
                        startsOnFastPath: true),
                    isSmall: true),
                Case(
                    title: "2 contenders of one session on the fast path, and 1 of another; 1 removal of the path",
                    bounds: .init(
                        clients: [0, 0, 1], breaks: 0, cancellations: 0, pathRemovals: 1, lag: 2,
                        fastPath: .init(), startsOnFastPath: true)
                ),
                Case(
                    title:
                        "2 contenders of one session on the fast path; 1 lost connection, 1 gives up",
                    bounds: .init(
                        clients: [0, 0], breaks: 1, cancellations: 1, pathRemovals: 1, lag: 2, fastPath: .init(),
                        startsOnFastPath: true)),
                Case(
                    title: "2 clients, 1 on the fast path, 1 node deleted externally, 1 removal of the path",
                    bounds: .init(
                        clients: [0, 1], breaks: 0, cancellations: 1, deletions: 1, pathRemovals: 1, lag: 2,
                        fastPath: .init(),
                        startsOnFastPath: true)),
                Case(
                    title: "a writer that downgrades, in a session on the fast path, and a writer",
                    bounds: .init(
                        clients: [0, 0, 1], breaks: 0, cancellations: 0, lag: 1, policies: [.write, .write, .write],
                        downgrades: 1, fastPath: .init(), startsOnFastPath: true)),
                Case(
                    title: "2 readers and 1 writer of one session on the fast path",
                    bounds: .init(
                        clients: [0, 0, 0], breaks: 0, cancellations: 0, lag: 2, policies: [.read, .read, .write],
                        fastPath: .init(), startsOnFastPath: true)),
                Case(
                    title: "2 clients with private znodes, 1 lost connection, 1 gives up",
                    bounds: .init(clients: [0, 1], breaks: 1, cancellations: 1, lag: 2, isPrivate: true)),
                Case(
                    title: "3 clients with private znodes",
                    bounds: .init(clients: [0, 1, 2], breaks: 0, cancellations: 0, lag: 1, isPrivate: true)),
                Case(
                    title: "2 contenders of one session and 1 of another with private znodes, 1 gives up",
                    bounds: .init(clients: [0, 0, 1], breaks: 0, cancellations: 1, lag: 1, isPrivate: true)),
                Case(
                    title: "a writer that downgrades, and a writer, both with private znodes",
                    bounds: .init(
                        clients: [0, 1], breaks: 0, cancellations: 0, lag: 2, policies: [.write, .write], downgrades: 1,
                        isPrivate: true),
                    isSmall: true),
                Case(
                    title: "a semaphore of 1, 3 clients with private znodes",
                    bounds: .init(
                        clients: [0, 1, 2], breaks: 0, cancellations: 0, lag: 1,
                        policies: [.permits(1, of: 1), .permits(1, of: 1), .permits(1, of: 1)], isPrivate: true)),
                Case(
                    title: "3 clients, 1 gives up",
                    bounds: .init(clients: [0, 1, 2], breaks: 0, cancellations: 1, lag: 2)),
            ]

        @Test func noReachableStateViolatesAnInvariant() async {
            var sum = 0
            let start = ContinuousClock.now
            for var search in Self.cases
            where Budget.caseTitle.map(search.title.hasPrefix) ?? (Budget.isFull || search.isSmall) {
                if !Budget.isFull { search.bounds.lag = 1 }
                let began = ContinuousClock.now
                let outcome = await Explorer.explore(search.bounds)
                sum += outcome.states
                print(
                    "\(search.title), servers at most \(search.bounds.lag) writes behind: \(outcome.states) states,",
                    "\(outcome.transitions) steps, depth \(outcome.depth), \(ContinuousClock.now - began),",
                    "\(peakMebibytes) MiB at most so far,", "\(outcome.lastHeadStates) states decided by the last head",
                    outcome.grantsWithoutList > 0 ? "\(outcome.grantsWithoutList) grants without a listing" : "",
                    outcome.watchesJoined > 0 ? "\(outcome.watchesJoined) watches shared" : "")
                #expect((outcome.grantsWithoutList > 0) == search.bounds.startsOnFastPath)
                let clients = search.bounds.clients
                if search.bounds.queuedAfterReleases == nil {
                    #expect((outcome.watchesJoined > 0) == (Set(clients).count < clients.count))
                } else if search.bounds.reloads == 0, search.bounds.deletions == 0 {
                    #expect(outcome.lastHeadStates > 0, "\(search.title)")
                }
                #expect(outcome.isComplete || outcome.violation != nil)
                if let violation = outcome.violation {
                    Issue.record(
                        """
                        \(search.title): \(violation.message)
                        \(Explorer.trace(search.bounds, .none, violation.steps))
                        """)
                }
            }
            print("\(sum) states in \(ContinuousClock.now - start)")
            #expect(sum >= (Budget.isFull && Budget.caseTitle == nil ? 1_000_000 : 1))
        }

        private var peakMebibytes: Int {
            var usage = rusage()
            getrusage(RUSAGE_SELF.rawValue, &usage)
            return usage.ru_maxrss / 1024
        }

        /// Only a waiter that gives up can leave ahead of the holder, and so make either bug matter.
        @Test func searchDetectsInjectedLastHeadBugs() async {
            var rules = InjectedBugs.none
            rules.recordsWaiterAsLastHead = true
            for search in Self.lastHeadCases where search.bounds.cancellations > 0 {
                await expectViolation("\(search.title): waiter recorded as the last head", search.bounds, rules)
                var bounds = search.bounds
                bounds.acceptsAnyRecord = true
                await expectViolation("\(search.title): record that proves nothing is accepted", bounds, .none)
            }
        }

        @Test(arguments: ReplayFault.allCases) func searchFindsTwoHoldersIfWitnessesAreIgnored(fault: ReplayFault) async
        {
            await expectTwoHolders("witnesses ignored", fault, InjectedBugs(ignoresWitnesses: true))
        }

        @Test func searchFindsTwoHoldersIfMissingZnodeIsTrustedAfterReconnect() async {
            await expectTwoHolders("missing znode trusted", .lost, InjectedBugs(trustsMissingNodeAfterReconnect: true))
        }

        private func expectTwoHolders(_ title: String, _ fault: ReplayFault, _ rules: InjectedBugs) async {
            // A waiter that is already queued still finds an omitted predecessor, so only a newcomer is misled.
            let bounds = SmallWorld.Bounds(
                clients: [0, 1], breaks: 0, cancellations: 0, reloads: 1, replayFaults: [fault], lag: 1,
                queuedAfterReleases: fault == .lost ? 0 : nil, checksOnlyExclusion: true)
            let outcome = await Explorer.explore(bounds, rules: rules, limit: 400_000)
            let message = outcome.violation?.message ?? "not caught"
            print("\(title), znode \(fault): \(message) in \(outcome.states) states")
            #expect(message.hasPrefix("c0 and c1 are in their bodies"), "\(title)")
        }

        /// Injects one bug at a time into the read-write lock and the semaphore. The search must detect each of them.
        @Test func searchDetectsInjectedRecipeBugs() async {
            var readers = InjectedBugs.none
            readers.letsReadersOvertakeWriters = true
            var one = InjectedBugs.none
            one.watchesOnlyLastHolder = true
            var silent = InjectedBugs.none
            silent.skipsTouch = true
            let single = QueuePolicy.permits(1, of: 2)
            let cases: [(title: String, rules: InjectedBugs, policies: [QueuePolicy])] = [
                ("reader that ignores a writer ahead", readers, [.write, .read]),
                ("head of the semaphore that watches only one holder", one, [single, single, single]),
                ("znode not touched to wake the next waiter", silent, [.permits(2, of: 2), single, single]),
            ]
            for (title, rules, policies) in cases {
                let bounds = SmallWorld.Bounds(
                    clients: policies.map { _ in 0 }, breaks: 0, cancellations: 0, lag: 1, policies: policies)
                await expectViolation(title, bounds, rules)
            }
        }

        private func expectViolation(_ title: String, _ bounds: SmallWorld.Bounds, _ rules: InjectedBugs) async {
            let outcome = await Explorer.explore(bounds, rules: rules, limit: 400_000)
            print("\(title): \(outcome.violation?.message ?? "not caught") in \(outcome.states) states")
            #expect(outcome.violation != nil, "\(title)")
        }

        /// A client receives no watch events for a znode that it cannot read. A waiter that relies on such a watch
        /// waits indefinitely.
        @Test func searchDetectsRelianceOnWatchOfUnreadableZnode() async {
            var rules = InjectedBugs.none
            rules.treatsUnreadableNodeAsWatched = true
            let permit = QueuePolicy.permits(1, of: 1)
            var cases: [[QueuePolicy]] = [[.exclusive, .exclusive], [.write, .read]]
            // The first waiter of a semaphore always watches the children, so exposing the bug takes three contenders
            // and many more states.
            if Budget.isFull { cases.append([permit, permit, permit]) }
            for policies in cases {
                let bounds = SmallWorld.Bounds(
                    clients: Array(policies.indices), breaks: 0, cancellations: 0, lag: 1, policies: policies,
                    isPrivate: true)
                await expectViolation("unreadable znode treated as watched", bounds, rules)
            }
        }

        /// Removes one precondition of the uncontended fast path at a time. The search must detect each omission.
        @Test func searchDetectsInjectedFastPathBugs() async {
            var gaps = UncontendedFastPath.InjectedBugs()
            gaps.ignoresSequenceGaps = true
            var parents = UncontendedFastPath.InjectedBugs()
            parents.trustsRecreatedParent = true
            var connections = UncontendedFastPath.InjectedBugs()
            connections.trustsStaleWatch = true
            var holders = InjectedBugs.none
            holders.assumesEveryHolderIsFirst = true
            func bounds(_ rules: UncontendedFastPath.InjectedBugs, breaks: Int = 0, reapings: Int = 0)
                -> SmallWorld.Bounds
            {
                SmallWorld.Bounds(
                    clients: [0, 1], breaks: breaks, cancellations: 0, pathRemovals: reapings, lag: 1, fastPath: rules,
                    startsOnFastPath: true)
            }
            let cases: [(title: String, rules: InjectedBugs, bounds: SmallWorld.Bounds)] = [
                ("another client enqueued in between", .none, bounds(gaps)),
                ("parent znode was recreated", .none, bounds(parents, reapings: 1)),
                ("watch from the previous connection", .none, bounds(connections, breaks: 1, reapings: 1)),
                (
                    "reader that shares the lock with other readers",
                    holders,
                    SmallWorld.Bounds(
                        clients: [0, 0, 0], breaks: 0, cancellations: 0, lag: 1, policies: [.read, .read, .write],
                        fastPath: .init(), startsOnFastPath: true)
                ),
            ]
            for (title, rules, bounds) in cases { await expectViolation(title, bounds, rules) }
        }

        /// A waiter that shares a watch before the server has set it is never notified if the watch request fails.
        @Test func searchDetectsSharingOfUnconfirmedWatch() async {
            var bounds = SmallWorld.Bounds(clients: [0, 0, 0], breaks: 0, cancellations: 1, lag: 1)
            bounds.joinsWatchesTooEarly = true
            await expectViolation("watch shared while its request is pending", bounds, .none)
        }

        /// If a watch event arrives before the confirmation that the watch is set, the machine attributes it to an
        /// earlier watch.
        @Test func searchDetectsEventDeliveredBeforeWatchConfirmation() async {
            var bounds = SmallWorld.Bounds(clients: [0, 0], breaks: 0, cancellations: 1, lag: 1)
            #expect(await Explorer.explore(bounds).violation == nil)
            bounds.confirmsWatchesLate = true
            await expectViolation("event delivered before its watch is confirmed", bounds, .none)
        }

        /// Treating clients as interchangeable reduces the number of states without changing the result.
        @Test func interchangeableClientsAreCountedOnce() async {
            var bounds = SmallWorld.Bounds(clients: [0, 1], breaks: 0, cancellations: 1, lag: 2)
            let less = await Explorer.explore(bounds).states
            bounds.isSymmetric = false
            let more = await Explorer.explore(bounds).states
            // Expect half of the states, plus a few because symmetric states have no mirror image to merge with.
            #expect(less * 2 >= more && less * 2 < more + more / 20, "\(less) of \(more)")
        }
    }
}
