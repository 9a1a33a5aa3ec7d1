import ZooKeeper

extension ZooKeeperClient {
    /// Waits for `wakeUp`, but returns earlier if the task is cancelled, the client or the task's service begins to
    /// shut down, or the session ends.
    func sleep(until wakeUp: Promise<Void>) async {
        let stopObserving = onShutdownOrSessionEnd { wakeUp.resolve(()) }
        defer { stopObserving() }
        await ServiceShutdown.observe {
            _ = await wakeUp.valueUnlessCancelled()
        } onShutdown: {
            wakeUp.resolve(())
        }
    }

    /// Whether a recipe that runs for the lifetime of a service must return.
    var mustStopCurrentTask: Bool { Task.isCancelled || isShuttingDown || ServiceShutdown.hasBegun }

    /// Returns whether `error` only reports that such a recipe is being stopped.
    func isOrderlyStop(_ error: any Error) -> Bool {
        guard case LockError.session(let cause) = error else { return error.isCancellation && mustStopCurrentTask }
        return cause.code == .closed && mustStopCurrentTask
    }
}
