import Glibc
import Logging
import ZooKeeper
import ZooKeeperLocks
import _ZooKeeperProcessControl

/// Holds `/lock` under a watchdog, in the scenario that the last argument names.
///
/// Each line of its log has a word and the boot time in nanoseconds. A step adds the lease's expiry and the process ID.
struct WatchdogWork: Work {
    private let eventLog: EventLog
    private let scenario: String = CommandLine.arguments.last ?? ""

    init?(file: String, numbers: [Int]) { eventLog = EventLog(file) }

    func configure(_ configuration: inout ZooKeeperClient.Configuration) {
        configuration.logger =
            scenario == "blocked"
            ? Logger(label: "blocked") { _ in BlockedLogHandler() }
            : Logger(label: "worker", factory: StreamLogHandler.standardError(label:))
        configuration.stopMargin = min(configuration.sessionTimeout / 10, .seconds(1))
        if scenario == "twoStalls" { configuration.stopMargin = configuration.sessionTimeout / 8 }
    }

    func run(_ client: ZooKeeperClient) async throws {
        _ = ThisProcess.dieWithParent()
        do {
            try await play(client)
            log("returned")
        } catch let error as LockError {
            log("threw-\(error.category)")
            print(error)
        }
        // A timer that had remained armed would fire during this pause.
        if scenario == "obedient" { try await Task.sleep(for: client.sessionTimeout) }
    }

    private func play(_ client: ZooKeeperClient) async throws {
        let (lock, limit) = (try client.lock("/lock"), Duration.seconds(2))
        switch scenario {
        case "stuck": try await lock.withLock(hang)
        case "multiLock": try await client.multiLock(["/a", "/lock"]).withLocks(hang)
        case "suspended":
            try await lock.withLock { lease in
                try await lease.withWatchdog {
                    while true {
                        step(lease)
                        await Task { try? await Task.sleep(for: .milliseconds(5)) }.value
                    }
                }
            }
        case "acquired": try hang(await lock.acquire())
        case "obedient":
            try await lock.withLock { lease in try lease.withWatchdog { work(lease) { !Task.isCancelled } } }
        case "maximumHold": try await client.lock("/lock", options: .init(maximumHold: limit)).withLock(hang)
        case "maximumTerm": try await client.election("/lock", options: .init(maximumTerm: limit)).withLeadership(hang)
        case "turn": try await hangInTurn(client, limit: limit)
        case "shutdown": try await lock.withLock { lease in await hang(lease) { client.cancelRun() } }
        case "slowShutdown": try await outlastLeaseDuringShutdown(lock)
        case "lostDowngrade": try await downgradeDuringShutdown(client)
        case "released": try await lock.withLock { lease in await hang(lease) { await lease.release() } }
        case "closed": try await lock.withLock { lease in await hang(lease) { await client.close() } }
        case "expired": try await lock.withLock { lease in await hang(lease) { try await client.expireSession() } }
        case "threadLimit": try await hangAtThreadLimit(lock)
        case "blocked": try await holdWhileBlocked(client)
        case "keepsLock": try await releaseNestedLeaseAndDowngrade(client)
        case "notHeld":
            let lease = try await lock.acquire()
            await lease.release()
            try hang(lease)
        case "noTimer":
            var limit = rlimit()
            setrlimit(__rlimit_resource_t(__RLIMIT_SIGPENDING.rawValue), &limit)
            try await lock.withLock(hang)
        case "timerCannotBeSet":
            SystemCall.timerSettime.deny()
            try await lock.withLock { lease in try lease.withWatchdog { step(lease) } }
        case "timerCannotBeMoved":
            try await lock.withLock { lease in
                await hang(lease) {
                    SystemCall.timerSettime.deny()
                    await lease.release()
                }
            }
        case "timerCannotBeDeleted":
            SystemCall.timerDelete.deny()
            try await lock.withLock { lease in try lease.withWatchdog { step(lease) } }
            // A timer that had remained armed would fire during this pause.
            try await Task.sleep(for: client.sessionTimeout)
        case "twoStalls": try await recoverInsideStopMargin(lock)
        case _ where scenario.hasPrefix("outlives-"): try await outliveBody(client, limit: limit)
        default: exit(64)
        }
    }

    // MARK: Work

    private func log(_ word: String) { eventLog.append("\(word) \(ThisProcess.bootTime)") }

    private func step(_ lease: Lease) {
        let now = ThisProcess.bootTime
        let remaining = Int64((lease.validUntil - .now) / .nanoseconds(1))
        eventLog.append("\(lease.isHeld ? "step" : "late") \(now) \(now + remaining) \(getpid())")
    }

    /// Takes steps without suspending.
    private func work(_ lease: Lease, while condition: () -> Bool) {
        repeat {
            step(lease)
            usleep(5000)
        } while condition()
    }

    private func hang(_ lease: Lease) throws { try lease.withWatchdog { work(lease) { true } } }

    /// Hangs, and runs `event` in another task after the first step.
    private func hang(_ lease: Lease, then event: @escaping @Sendable () async throws -> Void) async {
        // The steps have a thread of their own, because the cooperative pool may have only one.
        DetachedThread.start("steps") { [self] in
            try? lease.withWatchdog {
                step(lease)
                _ = Task {
                    log("event")
                    try await event()
                }
                work(lease) { true }
            }
        }
        await Promise<Void>().value()
    }

    // MARK: Scenarios

    /// Cancels a body whose closure then continues on its own thread. The scenario is `outlives-RECIPE-ENDING`.
    private func outliveBody(_ client: ZooKeeperClient, limit: Duration) async throws {
        let words = scenario.split(separator: "-")
        let (recipe, ending) = (words[1], words[2])
        let (started, mayEnd) = (Promise<Lease>(), Promise<Void>())
        let call = Task {
            try await hold(recipe, on: client, limit: ending == "limit" ? limit : nil) { lease in
                DetachedThread.start("steps") {
                    try? lease.withWatchdog {
                        step(lease)
                        started.resolve(lease)
                        work(lease) { mayEnd.current == nil }
                    }
                }
                _ = await Promise<Void>().valueUnlessCancelled()
            }
        }
        let lease = await started.value()
        call.cancel()
        _ = await call.result

        log("event")
        switch ending {
        case "end":
            // This is two stop margins.
            try await Task.sleep(for: .seconds(2))
            mayEnd.resolve(())
            return await client.shutDown()
        case "shutdown": client.cancelRun()
        case "release": await lease.release()
        default: break
        }
        await Promise<Void>().value()
    }

    private func hold(
        _ recipe: Substring, on client: ZooKeeperClient, limit: Duration?, _ body: @Sendable (Lease) async -> Void
    ) async throws {
        var options = DistributedLock.Options(maximumHold: limit)
        switch recipe {
        case "leader": try await client.election("/lock", options: .init(maximumTerm: limit)).run { await body($0) }
        case "job":
            let job = try client.schedule("/lock", on: .every(.seconds(1)), options: .init(maximumHold: limit))
            try await job.run { await body($1) }
        case "nested":
            options.isReentrant = true
            let lock = try client.lock("/lock", options: options)
            try await lock.withLock { _ in try await lock.withLock { await body($0) } }
        default:
            if recipe == "turn" { options.fairness = .perProcess(maxConsecutive: 10, linger: .zero) }
            try await client.lock("/lock", options: options).withLock { await body($0) }
        }
    }

    /// Continues for a session timeout after a lost lease has recovered, with a write pending at almost all times.
    private func recoverInsideStopMargin(_ lock: DistributedLock) async throws {
        let (client, timeout) = (lock.client, lock.client.sessionTimeout)
        func pause(while condition: () -> Bool) async {
            while condition() { await Task { try? await Task.sleep(for: .milliseconds(10)) }.value }
        }
        let writer = Task.detached {
            while true {
                _ = try? await client.set("/", data: [])
                try await Task.sleep(for: .milliseconds(100))
            }
        }
        defer { writer.cancel() }
        try await lock.withLock { lease in
            try await lease.withWatchdog {
                let settled = ContinuousClock.now + timeout * 0.7
                await pause { .now < settled }
                step(lease)
                await pause { lease.isHeld }
                step(lease)
                let recovered = ContinuousClock.now + timeout
                await pause { .now < recovered }
                log("recovered")
                await pause { .now < recovered + timeout }
            }
        }
    }

    private func hangInTurn(_ client: ZooKeeperClient, limit: Duration) async throws {
        var options = DistributedLock.Options(maximumHold: limit)
        options.fairness = .perProcess(maxConsecutive: 10, linger: .zero)
        let lock = try client.lock("/lock", options: options)
        try await lock.withLock { lease in
            await hang(lease) { try await lock.withLock { _ in log("successor") } }
        }
    }

    /// Continues beyond the instant at which the lease would have expired if the shutdown had stopped its renewal.
    private func outlastLeaseDuringShutdown(_ lock: DistributedLock) async throws {
        try await lock.withLock { lease in
            try await lease.withWatchdog {
                // The lease of a new session outlasts the shutdown's wait.
                work(lease) { lease.validUntil - .now > lock.client.sessionTimeout * 0.6 }
                let end = ContinuousClock.now + lock.client.sessionTimeout * 0.9
                lock.client.cancelRun()
                // Only a holder leaves a silent server while a write that cannot be repeated is pending.
                let writer = Task.detached { [client = lock.client] in
                    while true {
                        try await client.create("/write-", mode: .ephemeralSequential)
                        try await Task.sleep(for: .milliseconds(20))
                    }
                }
                defer { writer.cancel() }
                while .now < end {
                    step(lease)
                    await Task { try? await Task.sleep(for: .milliseconds(5)) }.value
                }
            }
        }
    }

    /// Loses the lease to a shutdown while a downgrade is in flight, and continues for several stop margins.
    private func downgradeDuringShutdown(_ client: ZooKeeperClient) async throws {
        try await client.readWriteLock("/lock").writeLock.withLock { lease in
            try await lease.withWatchdog {
                step(lease)
                // The test creates this znode once it delays the responses.
                while try await client.exists("/delayed") == nil {}
                // Only one downgrade can be in flight, so the call that fails first shows that the other has been sent.
                await withTaskGroup { group in
                    for _ in 0..<2 { group.addTask { _ = try? await lease.downgrade() } }
                    await group.next()
                    client.cancelRun()
                }
                let end = ContinuousClock.now + client.sessionTimeout / 2
                work(lease) { .now < end }
            }
        }
    }

    private func hangAtThreadLimit(_ lock: DistributedLock) async throws {
        let keys = try lock.client.keyedLock("/crowd")
        // These handlers occupy all spare threads.
        for key in 0..<20 {
            let hasBegun = Promise<Void>()
            _ = Task {
                try await keys.withLock("\(key)") { _ in
                    await withTaskCancellationHandler {
                        hasBegun.resolve(())
                        await Promise<Void>().value()
                    } onCancel: {
                        sleep(300)
                    }
                }
            }
            await hasBegun.value()
        }
        try await lock.withLock { lease in
            // No thread can get a stack of this size. Unlike `RLIMIT_NPROC`, this also affects root.
            typealias SetDefault = @convention(c) (UnsafePointer<pthread_attr_t>) -> Int32
            var (attributes, thread) = (pthread_attr_t(), pthread_t())
            pthread_attr_init(&attributes)
            pthread_attr_setstacksize(&attributes, 1 << 60)
            _ = unsafeBitCast(dlsym(nil, "pthread_setattr_default_np"), to: SetDefault.self)(&attributes)
            guard pthread_create(&thread, nil, { _ in nil }, nil) != 0 else { exit(70) }
            try hang(lease)
        }
    }

    /// Keeps a thousand watchdogs running, while the logger and every cooperative thread are blocked for two timeouts.
    private func holdWhileBlocked(_ client: ZooKeeperClient) async throws {
        try await client.lock("/lock").withLock { lease in
            let (started, signal) = AsyncStream.makeStream(of: Void.self)
            let isDone = Promise<Void>()
            try await withThrowingTaskGroup { group in
                for _ in 0..<1000 {
                    group.addTask {
                        try await lease.withWatchdog {
                            signal.yield()
                            await isDone.value()
                        }
                    }
                }
                for await _ in started.prefix(1000) {}
                client.configuration.logger.report(.error, "this line blocks the logging thread")
                let end = ContinuousClock.now + client.sessionTimeout * 2
                for _ in 0..<64 { group.addTask { work(lease) { .now < end } } }
                try await group.next()
                isDone.resolve(())
                try await group.waitForAll()
            }
        }
    }

    /// Continues for twice the stop margin after two steps that do not release the lock.
    private func releaseNestedLeaseAndDowngrade(_ client: ZooKeeperClient) async throws {
        let lock = try client.readWriteLock("/lock", options: .init(isReentrant: true))
        try await lock.writeLock.withLock { outer in
            try await outer.withWatchdog {
                try await lock.writeLock.withLock { nested in
                    try await nested.withWatchdog {
                        await nested.release()
                        try await outer.downgrade()
                        let end = ContinuousClock.now + .seconds(2)
                        work(outer) { .now < end }
                    }
                }
            }
        }
    }
}

extension ZooKeeperClient {
    /// Starts a shutdown that stops the holders, as a failed service group does.
    fileprivate func cancelRun() { Task.detached { await self.run() }.cancel() }
}

private struct BlockedLogHandler: LogHandler {
    var metadata: Logger.Metadata = [:]
    var logLevel: Logger.Level = .error

    subscript(metadataKey key: String) -> Logger.Metadata.Value? {
        get { metadata[key] }
        set { metadata[key] = newValue }
    }

    func log(event: LogEvent) { sleep(300) }
}
