import Logging
import ZooKeeper

/// One check or attempt of a job in a set. It has the job's runner until it posts that to the inbox.
struct JobSetStep: Sendable {
    enum Outcome: Sendable {
        case checked(JobNeed)
        /// The job needs another check, which ranks among the timed ones by this time.
        case attempted(Int64)
        case failed(retryTime: Int64)
    }

    let runner: JobRunner
    let key: String
    /// `nil` if the instance has not made room for an attempt.
    let body: JobSetInstance.Body?
    let inbox: JobSetInbox

    func perform() async {
        var runner = runner
        let outcome: Outcome
        do {
            outcome = try await perform(with: &runner)
        } catch {
            outcome = await recover(&runner, from: error)
        }
        inbox.post(.finished(runner, outcome))
    }

    private func perform(with runner: inout JobRunner) async throws -> Outcome {
        // Another instance may have run the job while it waited for room.
        let need = try await runner.check()
        guard need.isReady, let body, !runner.isStopping else { return .checked(need) }
        let isAcquired = try await runner.attempt({ try await body(key, $0, $1) }, isolation: nil)
        if !isAcquired, let blocked = try await runner.blockedNeed(need) { return .checked(blocked) }
        return .attempted(min(need.nextCheck, runner.readClock()))
    }

    private func recover(_ runner: inout JobRunner, from error: any Error) async -> Outcome {
        do {
            try await runner.recover(from: error)
            return .attempted(runner.readClock())
        } catch {
            // The instance itself throws if the client is closed.
            if runner.job.client.state != .closed {
                runner.job.client.reportLimited(
                    .error, "a job of a set cannot run, and will be tried again",
                    metadata: ["zookeeper.lock.path": "\(runner.job.path)", "zookeeper.error": "\(error)"])
            }
            return .failed(retryTime: runner.readClock() + runner.pollingInterval)
        }
    }
}
