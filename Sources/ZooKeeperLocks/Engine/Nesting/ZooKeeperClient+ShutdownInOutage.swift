import ZooKeeper
import _ZooKeeperMutex

extension ZooKeeperClient {
    /// Runs the requests that a call sends outside a queue. A graceful shutdown lets them finish while the servers respond,
    /// and otherwise ends the call like a wait in a queue.
    func endingAtShutdownInOutage<Value: Sendable>(
        _ operation: String = "acquire", on path: NodePath,
        _ requests: @escaping @Sendable () async throws(LockError) -> Value
    ) async throws(LockError) -> Value {
        let exemption = ShutdownExemption(for: [path], on: self)
        if exemption.fromService, exemption.fromClient { return try await requests() }
        let (hasEnded, serviceShutdown) = (Promise<Void>(), Promise<Void>())
        let (obeysService, isForHolder) = (!exemption.fromService, exemption.fromClient)
        // No event reports that a silence has become an outage.
        @Sendable func scheduleCheck() -> TimerThread.ID {
            TimerThread.shared.schedule(at: .now + .milliseconds(100)) { [self] in
                let mustEnd =
                    obeysService && serviceShutdown.current != nil || shutdownEndsWait(isForHolder: isForHolder)
                if mustEnd, !isServerResponding { hasEnded.resolve(()) }
                if hasEnded.current == nil { _ = scheduleCheck() }
            }
        }
        let timer = scheduleCheck()
        defer { TimerThread.shared.cancel(timer) }
        // A task retains its own result for a moment, which would delay the release of a batch that the caller drops.
        let outcome = Locked<Result<Value, LockError>?>(nil)
        let perform: @Sendable () async -> Void = {
            let result = await Result(awaiting: requests)
            outcome.withLock { $0 = result }
            hasEnded.resolve(())
        }
        await withDiscardingTaskGroup { group in
            group.addTask { await perform() }
            await ServiceShutdown.observe {
                await hasEnded.value()
            } onShutdown: {
                serviceShutdown.resolve(())
            }
            group.cancelAll()
        }
        let result = outcome.withLock { $0.take() } ?? .failure(.cancelled(path))
        guard case .failure(.cancelled) = result, !Task.isCancelled else { return try result.get() }
        throw .session(RequestFailure.shuttingDown.error(operation: operation, path: path))
    }
}
