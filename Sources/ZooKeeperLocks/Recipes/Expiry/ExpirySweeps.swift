import Logging
import ZooKeeper
import _ZooKeeperMutex

/// Runs the steps of a client's ``ExpirySweep``s, one at a time.
///
/// A client that makes one call and closes must do its share too, or a fleet of such clients would never delete
/// anything. Closing therefore waits briefly for a step that is due.
final class ExpirySweeps: Sendable {
    /// Sweeps of one parent share an entry if their lifetimes differ by less than a factor of two.
    private struct Key: Hashable {
        var parent: NodePath
        var magnitude: Int

        init(_ sweep: ExpirySweep) {
            parent = sweep.parent
            magnitude = sweep.lifetime.milliseconds.leadingZeroBitCount
        }
    }

    private struct Entry {
        var sweep: ExpirySweep
        /// The client leaves the sweep once it has completed a step that began after this instant.
        var end: Uptime
        var timer: TimerThread.ID?
    }

    private struct State {
        var entries: [Key: Entry] = [:]
        var due: TwoStackQueue<Key> = TwoStackQueue()
        var hasWorker: Bool = false
    }

    /// How long after the start of a shutdown a step continues with further batches.
    private static let shutdownShare: Duration = .milliseconds(500)
    /// How long after the start of a shutdown the requests of a step are cancelled.
    private static let shutdownLimit: Duration = .seconds(2)
    private static let minimumPause: Duration = .milliseconds(10)

    private let state: Locked<State> = Locked(State())

    deinit {
        for timer in state.withLock({ $0.entries.values.compactMap(\.timer) }) { TimerThread.shared.cancel(timer) }
    }

    func run(_ sweep: ExpirySweep, until end: Uptime, on client: ZooKeeperClient) {
        let key = Key(sweep)
        let isNew = state.withLock { state in
            guard let index = state.entries.index(forKey: key) else {
                state.entries[key] = Entry(sweep: sweep, end: end)
                return true
            }
            state.entries.values[index].end = max(state.entries.values[index].end, end)
            return false
        }
        if isNew { enqueue(key, on: client) }
    }

    private func enqueue(_ key: Key, on client: ZooKeeperClient) {
        guard client.state != .closed, !client.isShuttingDown else { return }
        let hasWorker = state.withLock { state in
            state.due.append(key)
            return exchange(&state.hasWorker, with: true)
        }
        if !hasWorker { startWorker(on: client) }
    }

    /// Starts the task that performs the due steps. A shutdown that begins after this call waits for it.
    private func startWorker(on client: ZooKeeperClient) {
        let session = client.currentSession
        let endDelay = session?.delayShutdownForCleanup(recordsWork: true)
        let stopTime = Promise<Uptime>()
        let worker = Task.detached { [self] in
            var mustStop: Bool { stopTime.current.map { $0 <= .now } ?? false }
            while let sweep = takeDueSweep() {
                if !mustStop { await step(sweep, on: client) { mustStop } }
            }
        }
        let observer = session?.observe { event in
            guard case .shuttingDown = event, stopTime.resolve(.now + Self.shutdownShare) else { return }
            TimerThread.shared.schedule(at: .now + Self.shutdownLimit) { worker.cancel() }
        }
        Task.detached {
            await worker.value
            if let (id, _) = observer { session?.removeObserver(id) }
            endDelay?()
        }
    }

    private func takeDueSweep() -> ExpirySweep? {
        state.withLock { state in
            var sweep: ExpirySweep?
            while sweep == nil, let key = state.due.popFirst() { sweep = state.entries[key]?.sweep }
            state.hasWorker = sweep != nil
            return sweep
        }
    }

    /// Performs a step, and schedules the next one unless the client leaves the sweep.
    private func step(_ sweep: ExpirySweep, on client: ZooKeeperClient, mustStop: () -> Bool) async {
        let start = Uptime.now
        // This stays `nil` if the step is still due.
        var pause: Duration?
        do {
            pause = try await sweep.step(on: client, mustStop: mustStop)
        } catch  where LockError.Category(error) == .misconfigured {
            client.reportLimited(
                .warning, "cannot delete expired znodes, so they will accumulate",
                metadata: ["zookeeper.lock.path": "\(sweep.parent)", "zookeeper.error": "\(error)"])
            pause = sweep.period / SweepPlan.maximumSteps
        } catch {
            // The client reports an outage itself.
        }
        let key = Key(sweep)
        let retryDelay = min(sweep.period / 4, client.sessionTimeout)
        // The jitter keeps the clients from all requesting the lock at the same moment.
        let nextStep = Uptime.now + max(pause ?? retryDelay, Self.minimumPause) * .random(in: 1...1.1)
        state.withLock { [pause] state in
            if let timer = state.entries[key]?.timer { TimerThread.shared.cancel(timer) }
            guard let end = state.entries[key]?.end else { return }
            let isFinished = pause != nil && end <= start
            guard !isFinished else { return state.entries[key] = nil }
            let time = pause == nil ? nextStep : min(nextStep, end)
            state.entries[key]?.timer = TimerThread.shared.schedule(atUptime: time) { [weak self, weak client] in
                if let client { self?.enqueue(key, on: client) }
            }
        }
    }
}
