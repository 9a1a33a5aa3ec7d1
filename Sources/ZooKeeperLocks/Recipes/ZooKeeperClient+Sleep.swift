import Logging
import ZooKeeper

extension ZooKeeperClient {
    func sleepWithoutChroot(_ error: any Error) async {
        reportLimited(
            .error, "an election or a job is waiting for the chroot", metadata: ["zookeeper.error": "\(error)"])
        await sleep(for: TermBackoff.longestPause)
    }

    /// Whether a recipe that runs for the lifetime of a service must return.
    var mustStopCurrentTask: Bool { Task.isCancelled || isShuttingDown || ServiceShutdown.hasBegun }

    /// Returns whether `error` only reports that such a recipe is being stopped.
    func isOrderlyStop(_ error: any Error) -> Bool {
        guard case LockError.session(let cause) = error else { return error.isCancellation && mustStopCurrentTask }
        return cause.code == .closed && mustStopCurrentTask
    }
}
