import ZooKeeper

extension ScheduledJob {
    /// Runs one instance in the calling task, until it must stop or has nothing more to do.
    ///
    /// - Parameter outlivesSchedule: Whether it stays available for requested runs after the schedule's last period.
    func run(
        _ body: JobRunner.Body, origin: JobRunner.Origin, outlivesSchedule: Bool, isolation: isolated (any Actor)?
    ) async throws {
        try await RunningJobs.of(client).run(lock.queue, at: path, origin: origin, isolation: isolation) {
            let metrics = JobMetrics(path, client: client)
            metrics.addInstance()
            defer { metrics.removeInstance(of: client) }
            var runner = JobRunner(self, origin: origin, metrics: metrics)
            while !client.mustStopCurrentTask {
                do {
                    let need = try await runner.check()
                    guard need.hasMoreDates || outlivesSchedule else { return }
                    if need.isReady {
                        try await runner.attempt(body, isolation: isolation)
                    } else {
                        let wakeUp = Promise<Void>()
                        runner.watch?.onEnd { wakeUp.resolve(()) }
                        await sleep(until: need.nextCheck, or: wakeUp)
                    }
                } catch {
                    try await runner.recover(from: error)
                }
            }
        }
    }

    /// Also returns if the task is cancelled, a shutdown begins or the session ends.
    private func sleep(until time: Int64, or wakeUp: Promise<Void>) async {
        await (options.clock ?? SystemJobClock()).idle(until: time, resolving: wakeUp) {
            await client.sleep(until: wakeUp)
        }
    }
}
