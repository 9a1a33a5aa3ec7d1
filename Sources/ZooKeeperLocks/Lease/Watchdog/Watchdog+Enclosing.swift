import ZooKeeper

/// Lets the calls inside a watchdog's closure find that watchdog, so that they do not delay the closure after a loss.
extension Watchdog {
    /// The watchdogs in whose closures the current task runs or was started; see ``EnclosingLoss``.
    @TaskLocal static var enclosing: [Watchdog] = []

    /// Runs the watchdog's closure, so that calls inside it find this watchdog.
    func enclose<R>(_ body: () throws -> R) rethrows -> R { try Self.$enclosing.withValue(chain, operation: body) }

    func enclose<R>(isolation: isolated (any Actor)? = #isolation, _ body: () async throws -> R) async rethrows -> R {
        try await Self.$enclosing.withValue(chain) {
            // Without this capture, the closure would leave the caller's actor.
            _ = isolation
            return try await body()
        }
    }

    /// It omits the stopped watchdogs, which would accumulate if each closure started the task of the next.
    private var chain: [Watchdog] { Self.enclosing.filter(\.isRunning) + [self] }

    /// How long a write that has a lasting effect is still awaited after a loss, so that a responsive server's result
    /// reaches the caller. The kill can be only 100 ms away. Only tests change it.
    @TaskLocal static var gracePeriod: Duration = .milliseconds(25)

    private var isRunningAfterLoss: Bool { lease?.holder.withHoldState(\.loss) != nil }

    /// Calls `stopWaiting` if a watchdog around the current task has lost its lock, and is still running after the grace
    /// period. ``EnclosingLoss/end()`` must be called on the result.
    ///
    /// That watchdog kills the process unless its closure ends soon, so a call inside it must not keep waiting.
    static func afterEnclosingLoss(ignoring ignored: Lease? = nil, _ stopWaiting: @escaping @Sendable () -> Void)
        -> EnclosingLoss?
    {
        let watchdogs = enclosing
        if watchdogs.isEmpty { return nil }
        let grace = gracePeriod
        return EnclosingLoss(in: [], under: watchdogs, ignoring: ignored)?.observe {
            TimerThread.shared.schedule(at: .now + grace) {
                if watchdogs.contains(where: \.isRunningAfterLoss) { stopWaiting() }
            }
        }
    }

    /// Returns a handler that does nothing once this watchdog has stopped.
    func whileRunning(_ handler: LossHandler) -> LossHandler {
        LossHandler(
            stop: { if self.isRunning { handler.stop?($0) } }, notify: { if self.isRunning { handler.notify?($0) } })
    }

    /// Runs `cleanup` despite a cancellation, and waits for it.
    ///
    /// The wait ends early if a watchdog around the current task loses its lock, because waiting could then get the
    /// process killed. The client's shutdown waits briefly for the cleanup instead.
    ///
    /// - Returns: `nil` if the cleanup continues in the background.
    @discardableResult
    static func waitForCleanup<Value: Sendable>(
        on client: ZooKeeperClient, _ cleanup: @escaping @Sendable () async -> Value
    ) async -> Value? {
        // Without a watchdog, the caller waits until the cleanup has ended, so the shutdown does not have to.
        let session = enclosing.isEmpty ? nil : client.currentSession
        // This observer ignores all events. It exists only to delay a shutdown until it is removed.
        let shutdownDelay = session?.observe(delaysShutdown: true) { _ in }.0
        let outcome = Promise<Value?>()
        Task.detached {
            let value = await cleanup()
            if let shutdownDelay { session?.removeObserver(shutdownDelay) }
            outcome.resolve(value)
        }
        let loss = afterEnclosingLoss { outcome.resolve(nil) }
        defer { loss?.end() }
        return await outcome.value()
    }
}
