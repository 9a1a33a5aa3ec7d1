import ZooKeeper

@testable import ZooKeeperLocks

/// A bug to inject, together with the kind of schedule that is expected to expose it.
enum Mutation: String, CaseIterable, Sendable {
    case leaseFromOneWrite
    case replyTimeInsteadOfStart
    case readsAsProof
    case noRelayAllowance
    case grantOnAnyDeletionOfThePredecessor
    case grantFromBeforeTheReconnect
    case adoptTheOldSessionsNode
    case syncAsRecoveryFlush
    case grantOnARepeatedNumber
    case cleanUpDroppedOnCancellation
    case dataChangeGrants
    case releaseRecordOfANonHead
    case newUUIDOnRetry
    case ownNodeNotChecked
    case readerIgnoresAWriterAhead
    case downgradeInTwoSteps
    case headWatchesOneHolder
    case pokeOmitted
    case waitersWokenOneByOne
    case anyWriteTakenForTouch
    case sharedListingWithoutWeights
    case vacancyOfAnotherParent
    case vacancyWithGaps
    case vacancyBehindOtherReaders
    case vacancyFromBeforeTheReconnect
    case watchJoinedTooEarly
    case silenceTakenForNoNews
    case lateCreateCheckedOnce
    case lateHandshakeUnnoticed
    case tryRejectedByAStaleListing
    case tryRejectedByAnIdleHolder
    case witnessIgnored
    case lostNodeTakenForDeleted
    case failedProbeTakenForDeletion
    case turnLimitIgnored, turnAfterTheLoss, waitingTasksStranded, turnTokenReused, turnEntryLeaked,
        lingerDespiteWaiters

    var injectedBugs: SimulationBugs {
        var rules = SimulationBugs()
        switch self {
        case .leaseFromOneWrite: rules.lease.confirmsAfterOneWrite = true
        case .replyTimeInsteadOfStart: rules.lease.countsFromResponseTime = true
        case .readsAsProof: rules.lease.treatsReadsAsWrites = true
        case .noRelayAllowance: rules.lease.assumesInstantRelay = true
        case .grantOnAnyDeletionOfThePredecessor: rules.queue.grantsOnAnyDeletion = true
        case .grantFromBeforeTheReconnect: rules.queue.trustsWatchesOfOldConnections = true
        case .adoptTheOldSessionsNode:
            rules.queue.adoptsNodesOfOldSessions = true
            rules.reusesUUID = true
        case .syncAsRecoveryFlush: rules.syncsForFlush = true
        case .grantOnARepeatedNumber: rules.queue.trustsNegativeNumbers = true
        case .cleanUpDroppedOnCancellation: rules.queue.skipsCleanup = true
        case .dataChangeGrants: rules.queue.grantsOnAnyEvent = true
        case .releaseRecordOfANonHead: rules.queue.recordsWaiterAsLastHead = true
        case .newUUIDOnRetry: rules.queue.changesUUIDOnRetry = true
        case .ownNodeNotChecked: rules.queue.ignoresOwnNode = true
        case .readerIgnoresAWriterAhead: rules.queue.letsReadersOvertakeWriters = true
        case .downgradeInTwoSteps:
            rules.downgradesInTwoSteps = true
            // The witness covers the gap between the steps, but not for the waiters of other libraries.
            rules.queue.ignoresWitnesses = true
        case .headWatchesOneHolder: rules.queue.watchesOnlyLastHolder = true
        case .pokeOmitted: rules.queue.skipsTouch = true
        case .waitersWokenOneByOne: rules.queue.wakesOneWaiterAtATime = true
        case .anyWriteTakenForTouch: rules.queue.takesAnyWriteForTouch = true
        case .sharedListingWithoutWeights: rules.queue.ignoresWeightsInSharedListing = true
        case .vacancyOfAnotherParent: rules.fastPath.trustsRecreatedParent = true
        case .vacancyWithGaps: rules.fastPath.ignoresSequenceGaps = true
        case .vacancyBehindOtherReaders: rules.queue.assumesEveryHolderIsFirst = true
        case .vacancyFromBeforeTheReconnect: rules.fastPath.trustsStaleWatch = true
        case .watchJoinedTooEarly: rules.joinsWatchesTooEarly = true
        case .silenceTakenForNoNews: rules.queue.treatsUnreadableNodeAsWatched = true
        case .lateCreateCheckedOnce: rules.checksLateCreatesOnce = true
        case .lateHandshakeUnnoticed: rules.skipsPeriodicWrite = true
        case .tryRejectedByAStaleListing: rules.checksWithoutBarrier = true
        case .tryRejectedByAnIdleHolder: rules.rejectsTriesBehindTurns = true
        case .witnessIgnored: rules.queue.ignoresWitnesses = true
        case .lostNodeTakenForDeleted: rules.queue.trustsMissingNodeAfterReconnect = true
        case .failedProbeTakenForDeletion: rules.queue.takesFailedProbeForDeletion = true
        case .turnLimitIgnored: rules.turns.ignoresMaxConsecutive = true
        case .turnAfterTheLoss: rules.turns.grantsAfterLoss = true
        case .waitingTasksStranded: rules.turns.strandsWaiters = true
        case .turnTokenReused: rules.turns.reusesFencingToken = true
        case .turnEntryLeaked: rules.turns.leaksQueueEntry = true
        case .lingerDespiteWaiters: rules.turns.lingersDespiteContenders = true
        }
        return rules
    }

    func setting(seed: UInt64) -> Setting {
        var setting = Setting()
        setting.contenders = 8
        setting.clients = 8
        switch self {
        case .leaseFromOneWrite:
            setting = .leases(seed: seed)
            setting.backgroundRequestInterval = 40
            setting.pingLateness = 0...setting.timeout * 3 / 10
        case .replyTimeInsteadOfStart:
            setting = .leases(seed: seed)
            // A member is partitioned while earlier responses are still arriving, so their arrival times suggest that
            // the session is alive. The tick must be known, because otherwise the allowances are larger and cover
            // response delays of up to T/3.
            setting.tickIsKnown = true
            setting.responseLatency = setting.timeout * 7 / 20
            setting.backgroundRequestInterval = 40
            setting.backgroundWriteRatio = 3
        case .readsAsProof:
            setting = .leases(seed: seed)
            // A partitioned follower responds to no read that is queued behind a `sync`.
            setting.readingClients = setting.clients
        case .noRelayAllowance:
            setting = .leases(seed: seed)
            setting.backgroundRequestInterval = 40
            setting.pingLateness = 0...setting.timeout / 5
        case .grantOnAnyDeletionOfThePredecessor, .cleanUpDroppedOnCancellation:
            setting.timeoutPercent = 60
            setting.meanWaitTimeout = 1500
        case .watchJoinedTooEarly:
            setting.clients = 2
            setting.timeoutPercent = 60
            setting.meanWaitTimeout = 1500
        case .grantFromBeforeTheReconnect:
            setting.breaks = 60
            setting.reconnectDelay = setting.timeout / 3
            setting.deletions = 150
            setting.meanHoldTime = 150
            setting.meanArrivalTime = 2000
            setting.contenders = 20
            setting.clients = 20
        case .adoptTheOldSessionsNode:
            setting.breaks = 200
            setting.abandonments = 800
        case .syncAsRecoveryFlush:
            setting.contenders = 10
            setting.meanArrivalTime = 8000
            setting.depositions = 1200
            setting.partitionLength = 3000
            setting.breaks = 40
            setting.reconnectDelay = 20
            setting.timeoutPercent = 100
            setting.meanWaitTimeout = 150
            setting.clientDelay = 1...30
            setting.memberDelay = 1...4
        case .silenceTakenForNoNews: setting.privateClients = setting.clients
        case .lateCreateCheckedOnce, .lateHandshakeUnnoticed:
            setting.addForwardingStalls()
            setting.meanHoldTime = 50
        case .grantOnARepeatedNumber:
            (setting.contenders, setting.clients, setting.meanArrivalTime) = (20, 20, 400)
            (setting.firstSequence, setting.meanHoldTime) = (.max, 1000)
        case .tryRejectedByAStaleListing:
            setting.addTries()
            (setting.memberDelay, setting.meanHoldTime, setting.meanArrivalTime) = (1...100, 50, 3000)
        case .tryRejectedByAnIdleHolder:
            setting.addTries()
            setting.turnClients = setting.clients
        case .witnessIgnored, .lostNodeTakenForDeleted: setting.faultyReplays = 300
        case .failedProbeTakenForDeletion:
            (setting.recipe, setting.probesFront, setting.throttled) = (.semaphore(permits: 2, most: 1), true, 10)
        case .turnLimitIgnored, .turnAfterTheLoss, .waitingTasksStranded, .turnTokenReused, .turnEntryLeaked,
            .lingerDespiteWaiters:
            setting.addTurns()
            setting.abandonments = 1000
        case .dataChangeGrants: setting.externalWrites = 300
        case .releaseRecordOfANonHead:
            setting.timeoutPercent = 60
            setting.meanWaitTimeout = 2500
            setting.contenders = 12
            setting.clients = 12
        case .newUUIDOnRetry: setting.breaks = 200
        case .ownNodeNotChecked:
            setting.deletions = 300
            setting.contenders = 6
            setting.clients = 6
        case .readerIgnoresAWriterAhead, .downgradeInTwoSteps:
            setting.recipe = .readWrite(writers: 50, downgrades: 60)
            setting.meanHoldTime = 300
            setting.maxGrantDelay = 2000
        case .headWatchesOneHolder, .pokeOmitted:
            // Use long bodies so that a waiter that waits for one holder too many is detected.
            setting.recipe = .semaphore(permits: 3, most: 1)
            setting.meanHoldTime = 4000
            setting.maxGrantDelay = 2000
            setting.timeoutPercent = 0
        case .waitersWokenOneByOne:
            setting.recipe = .semaphore(permits: 14, most: 1)
            (setting.contenders, setting.clients, setting.timeoutPercent, setting.tryLockPercent) = (30, 30, 0, 0)
            (setting.clientDelay, setting.memberDelay) = (20...20, 1...1)
            (setting.meanArrivalTime, setting.meanHoldTime, setting.maxGrantDelay) = (1, 300, 450)
        case .anyWriteTakenForTouch:
            setting.recipe = .semaphore(permits: 8, most: 6)
            (setting.contenders, setting.clients) = (12, 12)
            (setting.meanHoldTime, setting.maxGrantDelay, setting.timeoutPercent) = (4000, 1000, 0)
            (setting.externalWrites, setting.length) = (100, 5000)
        case .sharedListingWithoutWeights:
            setting.recipe = .semaphore(permits: 4, most: 3)
            (setting.clients, setting.meanArrivalTime) = (2, 100)
        case .vacancyOfAnotherParent:
            // Delay the watch events for the lock path.
            setting = .uncontended(pathRemovals: 5)
            setting.freezes = 200
            setting.freezeLength = 600
            setting.meanHoldTime = 150
            setting.clientDelay = 1...5
            setting.memberDelay = 1...5
            setting.meanIdleTime = 600
        case .vacancyWithGaps: setting = .uncontended()
        case .vacancyBehindOtherReaders:
            setting = .uncontended()
            setting.meanIdleTime = nil
            setting.recipe = .readWrite(writers: 30, downgrades: 0)
        case .vacancyFromBeforeTheReconnect:
            setting = .uncontended(pathRemovals: 5)
            setting.breaks = 100
            setting.reconnectDelay = 300
        }
        return setting
    }

    /// A seed that exposes the bug. A debug build tries no other seed.
    var knownSeed: UInt64 {
        switch self {
        case .leaseFromOneWrite: 53
        case .replyTimeInsteadOfStart: 2
        case .readsAsProof: 2
        case .noRelayAllowance: 47
        case .grantFromBeforeTheReconnect: 11
        case .syncAsRecoveryFlush: 234
        case .dataChangeGrants: 2
        case .downgradeInTwoSteps: 2
        case .releaseRecordOfANonHead: 5
        case .ownNodeNotChecked: 3
        case .headWatchesOneHolder: 3
        case .vacancyOfAnotherParent: 125
        case .vacancyWithGaps: 2
        case .vacancyBehindOtherReaders: 165
        case .vacancyFromBeforeTheReconnect: 15
        case .watchJoinedTooEarly: 3
        case .lateCreateCheckedOnce: 17
        case .lateHandshakeUnnoticed: 17
        case .tryRejectedByAStaleListing: 16
        case .witnessIgnored: 6
        case .lostNodeTakenForDeleted: 12
        default: 1
        }
    }
}

extension Setting {
    /// Two clients that acquire the lock repeatedly, usually without contention.
    static func uncontended(pathRemovals: Int64? = nil) -> Setting {
        var setting = Setting()
        setting.clients = 2
        setting.contenders = 40
        setting.meanHoldTime = 10
        setting.meanIdleTime = 1000
        setting.timeoutPercent = 0
        setting.fastPathThreshold = 0
        setting.pathRemovals = pathRemovals
        return setting
    }

    /// Stresses the assumptions behind a lease. Sessions are idle until they acquire the lock, and their servers get
    /// partitioned. Fast messages and short ticks ensure that nothing masks the injected delays.
    static func leases(seed: UInt64) -> Setting {
        var setting = Setting()
        setting.tick = 250
        setting.syncLimit = 20
        setting.contenders = 16
        setting.clients = 8
        setting.length = 16_000
        setting.clientDelay = 1...4
        setting.memberDelay = 1...4
        setting.meanArrivalTime = 9000
        setting.meanHoldTime = 1500
        setting.timeoutPercent = 0
        setting.tryLockPercent = 0
        setting.partitions = 1500
        setting.partitionLength = 3000
        setting.shortestPartition = setting.syncLimit * setting.tick + 1000
        return setting
    }
}
