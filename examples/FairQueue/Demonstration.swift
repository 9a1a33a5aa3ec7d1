import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// Starts the servers, runs the workers, and shuts the servers down again.
struct Demonstration: Sendable {
    var plan: Plan
    var servers: Servers
    var sessionTimeout: Duration
    var isQuiet: Bool
    var feed: AsyncStream<Message>.Continuation

    /// Returns after all workers have finished or been cancelled, and all servers and processes started here have
    /// exited.
    ///
    /// - Throws: An error if the workers could not be started. A worker that fails later is reported as an event.
    func run() async throws {
        if servers.temporaryCount > 0 { feed.yield(.stage(.startingServers(servers.temporaryCount))) }
        try await servers.with { servers in
            feed.yield(.stage(.connecting))
            let workerClient = WorkerClient(
                connectString: servers.connectString,
                sessionTimeout: sessionTimeout,
                isQuiet: isQuiet
            )
            let partition = try await partition(of: servers, workerClient)
            let connections = partition?.clients ?? Array(repeating: workerClient, count: numbers.count)
            let clients = try await WorkerClient.connect(connections)
            do {
                // The servers may negotiate a different session timeout from the requested one.
                let negotiatedTimeout = clients.map(\.sessionTimeout).max() ?? sessionTimeout
                let start = Message.Start(
                    instant: .now, recoveryBound: negotiatedTimeout + servers.tickTime + .seconds(1))
                feed.yield(.stage(.running(start)))
                try await work(clients, workerClient, servers.ensemble, partition)
            } catch {
                await WorkerClient.close(clients)
                throw error
            }
            await WorkerClient.close(clients)
        }
    }

    /// The numbers of the workers that run in this process.
    private var numbers: [Int] {
        (1...plan.workers).filter { plan.crashRound == nil || $0 != Plan.crashingWorker }
    }

    private func partition(of servers: Servers.Running, _ workerClient: WorkerClient) async throws -> Partition? {
        guard plan.partitionRound != nil, let partitionable = servers.partitionable else { return nil }
        return try await Partition(partitionable, plan, workerClient) { [feed] event in feed.yield(.ensemble(event)) }
    }

    private func work(
        _ clients: [ZooKeeperClient],
        _ workerClient: WorkerClient,
        _ ensemble: TestEnsemble?,
        _ partition: Partition?
    ) async throws {
        let locks = try clients.map { try $0.lock(plan.path) }
        if let partition {
            async let ensembleRestored: Void = partition.run()
            await takeTurns(locks, workerClient) { [feed] event in
                feed.yield(.event(event))
                partition.record(event)
            }
            partition.workersAreDone()
            return await ensembleRestored
        }
        guard let leaderKillTurn = plan.leaderKillTurn, let ensemble else {
            return await takeTurns(locks, workerClient) { [feed] event in feed.yield(.event(event)) }
        }
        let (turns, turn) = AsyncStream.makeStream(of: Void.self)
        let kill = LeaderKill(ensemble: ensemble) { [feed] event in feed.yield(.ensemble(event)) }
        async let ensembleRestored: Void = kill.run(atTurn: leaderKillTurn, of: turns)
        await takeTurns(locks, workerClient) { [feed] event in
            feed.yield(.event(event))
            if case .acquired = event.kind { turn.yield() }
        }
        turn.finish()
        await ensembleRestored
    }

    private func takeTurns(
        _ locks: [DistributedLock],
        _ workerClient: WorkerClient,
        report: @escaping @Sendable (Event) -> Void
    ) async {
        await withTaskGroup { group in
            var others = Array(zip(numbers, locks))
            let (entered, entry) = AsyncStream.makeStream(of: Never.self)
            if let crashRound = plan.crashRound {
                var workerClient = workerClient
                if plan.usesSessionFile {
                    workerClient.sessionFile = "/dev/shm/fair-queue-\(UInt64.random(in: 0 ... .max))"
                }
                let process = WorkerProcess(
                    assignment: Assignment(
                        worker: worker(Plan.crashingWorker, crashRound: crashRound),
                        client: workerClient,
                        path: plan.path
                    )
                )
                group.addTask { await process.run(report: report, onQueued: { entry.finish() }) }
                for await _ in entered {}
            } else if plan.partitionRound != nil, let (number, lock) = others.first {
                others.removeFirst()
                group.addTask {
                    defer { entry.finish() }
                    await worker(number).run(lock) { event in
                        report(event)
                        entry.finish()
                    }
                }
                for await _ in entered {}
            }
            for (number, lock) in others {
                group.addTask { await worker(number).run(lock, report: report) }
            }
        }
    }

    private func worker(_ number: Int, crashRound: Int? = nil) -> Worker {
        Worker(
            number: number,
            rounds: plan.rounds,
            hold: plan.hold,
            acquireTimeout: plan.acquireTimeout,
            crashRound: crashRound,
            partitionRound: number == Plan.partitionedWorker ? plan.partitionRound : nil
        )
    }
}
