import ZooKeeper

extension LockError {
    static func shuttingDown(_ path: NodePath?, operation: String = "acquire") -> LockError {
        .session(RequestFailure.shuttingDown.error(operation: operation, path: path))
    }
}

extension ZooKeeperClient {
    /// Waits for `wakeUp`, but returns earlier if the task is cancelled, the client or the task's service begins to
    /// shut down, or the session ends.
    func sleep(until wakeUp: Promise<Void>, in session: Session? = nil) async {
        let stopObserving = onShutdownOrSessionEnd(of: session) { wakeUp.resolve(()) }
        defer { stopObserving() }
        await ServiceShutdown.observe {
            _ = await wakeUp.valueUnlessCancelled()
        } onShutdown: {
            wakeUp.resolve(())
        }
    }

    /// Like ``sleep(until:in:)``, for a length of time.
    func sleep(for pause: Duration) async {
        let wakeUp = Promise<Void>()
        let timer = TimerThread.shared.schedule(at: .now + pause) { wakeUp.resolve(()) }
        defer { TimerThread.shared.cancel(timer) }
        await sleep(until: wakeUp)
    }
}
