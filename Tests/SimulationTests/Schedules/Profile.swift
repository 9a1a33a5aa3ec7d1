/// The kind of schedule to generate. The seed determines the details.
enum Profile: String, CaseIterable, Sendable {
    /// Many contenders and no faults, but some waiters time out or are cancelled.
    case crowd
    /// Connections break or stop delivering messages.
    case network
    /// Members are partitioned, step down or crash. A deposed leader may be unaware that it was replaced.
    case ensemble
    /// Network and ensemble faults combined, with slightly delayed pings and relays.
    case storm
    /// Several contenders share a session.
    case shared
    /// An external client deletes or overwrites contender znodes and removes the lock path.
    case interference
    /// The path reaches the point of renewal, or the end of its sequence numbers.
    case oldPath
    /// Most calls do not wait, and check whether the lock is available before they enter.
    case tries
    /// Clients treat their sessions as expired while the sessions are still alive.
    case abandoned
    /// Readers and writers, some of which downgrade.
    case readers
    /// A semaphore, with some contenders requesting several permits.
    case permits
    /// A semaphore whose permits become free faster than one waiter can wake the next.
    case manyPermits
    /// Clients acquire the lock repeatedly, usually without contention. The lock path is removed and recreated in
    /// between.
    case alone
    /// Some or all clients create contender znodes that other clients cannot read.
    case unreadable
    /// Followers stall, their clients leave early, and old requests and handshakes reach the leader much later.
    case failover
    /// The leader cannot ping a follower while its idle clients, some of which have only read so far, request the lock.
    case stalls
    /// Followers restart, and omit or lose contenders' znodes.
    case replay
    /// The tasks of some clients take turns, alongside a few plain contenders.
    case turns

    func setting(seed: UInt64) -> Setting {
        var random = SplitMix(seed: seed ^ 0x5EED)
        var setting = Setting()
        // Usually a few contenders, occasionally many.
        setting.contenders = 3 + random.below(random.chance(10) ? 48 : 8)
        setting.clients = max(2, setting.contenders - random.below(3))
        setting.timeout = setting.tick * Int64(4 + random.below(4))
        setting.meanArrivalTime = random.chance(50) ? 500 : 4000
        setting.meanHoldTime = random.chance(50) ? 100 : 1000
        if random.chance(30) { setting.memberDelay = 1...100 }
        if random.chance(30) { setting.clientDelay = 1...100 }
        let often = random.chance(50)
        setting.probesFront = seed.isMultiple(of: 2)
        switch self {
        case .crowd:
            setting.contenders = 20 + random.below(31)
            setting.clients = setting.contenders
            setting.meanHoldTime = 100
            setting.timeoutPercent = 40
        case .network:
            setting.breaks = often ? 400 : 2000
            setting.freezes = 3000
            setting.throttled = 2
        case .ensemble:
            setting.partitions = 9000
            setting.elections = 15_000
            setting.crashes = 15_000
            setting.depositions = 15_000
            if often { setting.breaks = 2000 }
        case .storm:
            setting.breaks = 1500
            setting.freezes = 4000
            setting.partitions = 10_000
            setting.elections = 20_000
            setting.crashes = 20_000
            setting.pingLateness = 0...setting.timeout / 20
            setting.relayLateness = 0...setting.timeout / 20
        case .shared:
            setting.clients = 1 + random.below(3)
            setting.breaks = 3000
            setting.freezes = 8000
        case .interference:
            setting.deletions = 600
            setting.externalWrites = 600
            setting.pathRemovals = 500
            if often { setting.breaks = 1500 }
        case .oldPath:
            if random.chance(30) { setting.recipe = .readWrite(writers: 40, downgrades: 40) }
            if random.chance(30) { setting.recipe = .semaphore(permits: 3, most: 2) }
            if often {
                (setting.contenders, setting.meanIdleTime, setting.meanHoldTime) = (setting.contenders + 20, 50, 100)
            }
            if random.chance(25) { setting.addForwardingStalls() } else { setting.addFaults(&random) }
            setting.age(&random)
        case .tries:
            setting.addTries()
            if often {
                setting.turnClients = 1
            } else {
                setting.recipe =
                    random.chance(50) ? .readWrite(writers: 50, downgrades: 40) : .semaphore(permits: 2, most: 2)
            }
            setting.addFaults(&random)

        case .abandoned:
            setting.abandonments = 2000
            setting.breaks = 1000
        case .readers, .permits:
            setting.recipe =
                self == .readers
                ? .readWrite(writers: 20 + random.below(40), downgrades: 40)
                : .semaphore(permits: 1 + random.below(5), most: 1)
            if case .semaphore(let permits, _) = setting.recipe, random.chance(50) {
                setting.recipe = .semaphore(permits: permits, most: permits)
            }
            setting.addFaults(&random)
        case .manyPermits:
            setting.recipe = .semaphore(permits: 5 + random.below(4), most: 1 + random.below(4))
            setting.contenders = 14 + random.below(6)
            setting.clients = setting.contenders / (1 + random.below(4))
            (setting.meanArrivalTime, setting.meanHoldTime) = (50, 400)
            if often { setting.externalWrites = 300 }
            if random.chance(20) { setting.privateClients = 3 }
            setting.addFaults(&random)
        case .unreadable:
            setting.privateClients = random.chance(50) ? setting.clients : 1 + random.below(setting.clients)
            if random.chance(30) { setting.recipe = .readWrite(writers: 20 + random.below(60), downgrades: 40) }
            if random.chance(30) { setting.recipe = .semaphore(permits: 1 + random.below(3), most: 1) }
            setting.addFaults(&random)
            if random.chance(30) { setting.timeoutPercent = 60 }
        case .failover:
            setting.addForwardingStalls()
            setting.contenders = 6 + random.below(7)
            setting.clients = setting.contenders / (1 + random.below(2))
            if random.chance(30) { setting.recipe = .readWrite(writers: 60, downgrades: 60) }
            if random.chance(20) { setting.recipe = .semaphore(permits: 2, most: 2) }
            if random.chance(30) { setting.pathRemovals = 500 }
            if random.chance(20) { setting.throttled = 2 }
            if often { (setting.partitions, setting.elections, setting.depositions) = (6000, 15_000, 15_000) }
        case .stalls:
            setting.tick = 250
            setting.syncLimit = 20
            setting.leaderStalls = 500
            setting.meanArrivalTime = 4000
            setting.readingClients = often ? setting.clients : 0
            setting.tickIsKnown = random.chance(30)
            setting.clientDelay = 1...10
            setting.memberDelay = 1...10
        case .replay:
            setting.faultyReplays = often ? 300 : 1500
            if random.chance(30) { setting.recipe = .readWrite(writers: 50, downgrades: 40) }
            if random.chance(30) { setting.recipe = .semaphore(permits: 3, most: 2) }
            if random.chance(50) { setting.breaks = 500 }
            if random.chance(30) { setting.pathRemovals = 500 }
        case .turns:
            if often { setting.addFaults(&random) } else { (setting.breaks, setting.abandonments) = (1000, 2000) }
            setting.addTurns()
        case .alone:
            setting.clients = 2 + random.below(2)
            setting.contenders = setting.clients * (6 + random.below(10))
            setting.meanHoldTime = random.chance(50) ? 5 : 100
            setting.meanIdleTime = random.chance(50) ? 300 : 2000
            setting.fastPathThreshold = random.below(3)
            if random.chance(40) { setting.recipe = .readWrite(writers: 50, downgrades: 40) }
            if random.chance(60) { setting.pathRemovals = random.chance(50) ? 20 : 300 }
            if random.chance(30) { setting.deletions = 600 }
            if random.chance(20) { setting.externalWrites = 600 }
            if often { setting.breaks = 1000 }
            if random.chance(20) { setting.freezes = 3000 }
            if random.chance(20) { setting.abandonments = 3000 }
            if random.chance(20) { setting.throttled = 2 }
            if random.chance(20) { setting.age(&random) }
            if random.chance(20) { (setting.crashes, setting.elections) = (10_000, 10_000) }
        }
        return setting
    }
}

extension Setting {
    fileprivate mutating func age(_ random: inout SplitMix) {
        firstSequence = (random.chance(50) ? 1 << 30 : .max) - Int32(random.below(6))
        // A renewal delays readers and requests for permits.
        maxGrantDelay = nil
    }

    mutating func addTurns() {
        (contenders, clients, turnClients, turnTasks) = (2, 3, 3, 5)
        (meanArrivalTime, meanHoldTime, meanWaitTimeout) = (500, 40, 300)
    }

    mutating func addTries() {
        (contenders, clients, tryLockPercent, meanArrivalTime, meanHoldTime) = (30, 3, 85, 1500, 300)
    }

    /// Stalls followers while contenders arrive. Messages are fast, so that clients leave only servers with a fault.
    mutating func addForwardingStalls() {
        forwardingStalls = 400
        meanArrivalTime = 4000
        (clientDelay, memberDelay, reconnectDelay) = (1...10, 1...10, 10)
    }

    /// Adds a mix of faults to two thirds of the schedules. The rest have no faults and instead check that grants are
    /// prompt.
    fileprivate mutating func addFaults(_ random: inout SplitMix) {
        if random.chance(33) {
            maxGrantDelay = 2000
            // If a write takes 1/5 of the session timeout, a waiter that was woken in time still waits for its lease.
            let slowestWrite = 2 * clientDelay.upperBound + 4 * memberDelay.upperBound
            timeout = max(timeout, 6 * slowestWrite)
            return
        }
        breaks = 1500
        freezes = 6000
        if random.chance(50) { deletions = 3000 }
        if random.chance(50) { pathRemovals = 2000 }
        if random.chance(50) {
            partitions = 12_000
            elections = 20_000
            crashes = 20_000
        }
        if random.chance(20) { age(&random) }
        if random.chance(20) { throttled = 2 }
        if random.chance(30) { clients = max(1, contenders / 3) }
    }
}
