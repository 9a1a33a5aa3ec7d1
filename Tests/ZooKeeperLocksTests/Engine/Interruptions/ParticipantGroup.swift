import TestSupport
import Testing
import ZooKeeper

/// Runs the steps of a ``SweptCall`` on one ensemble, and lets a test advance them from one idle state to the next.
final class ParticipantGroup: Sendable {
    typealias Outcome = Promise<Result<Void, any Error>>

    let ensemble = InterceptedEnsemble()
    let ledger = HolderLedger()
    private let jobs = SharedJobs()
    private let executor = CountingExecutor()
    /// Resolves when nothing is left to do, which ends the participants that run until they are stopped.
    private let isQuiet = Promise<Void>()

    func participant(_ role: Participant.Role, _ client: ZooKeeperClient, timeout: Duration? = nil) -> Participant {
        Participant(role: role, client: client, timeout: timeout, ledger: ledger, isQuiet: isQuiet, jobs: jobs)
    }

    /// Starts a participant, and lets it proceed as far as it can.
    func start(
        _ step: @escaping SweptCall.Step, as role: Participant.Role, _ client: ZooKeeperClient, timeout: Duration? = nil
    ) async -> (task: Task<Void, Never>, outcome: Outcome) {
        let outcome = Outcome()
        let participant = participant(role, client, timeout: timeout)
        let task = Task(executorPreference: executor) {
            do {
                try await step(participant)
                outcome.resolve(.success(()))
            } catch {
                outcome.resolve(.failure(error))
            }
        }
        await settle()
        return (task, outcome)
    }

    func recordActivity() { executor.activity.add() }

    /// Counts a client's requests as activity.
    func observe(_ interceptor: InterceptedEnsemble.Interceptor) {
        interceptor.setRule { [self] _ in
            recordActivity()
            return .forward
        }
    }

    /// Ends every body, including later ones, and the participants that run until they are stopped.
    func letAllFinish() {
        isQuiet.resolve(())
        ledger.finishAllBodiesFromNowOn()
    }

    /// Ends the running bodies, and then their successors, until `isDone`.
    func finishBodies(until isDone: () -> Bool) async throws {
        try await waitUntil(every: .milliseconds(20)) {
            while !isDone() {
                guard ledger.finishBodies() else {
                    isQuiet.resolve(())
                    await settle()
                    return isDone()
                }
                await settle()
            }
            return true
        }
    }

    /// Waits until the participants and the servers have nothing to do.
    ///
    /// The library's unstructured tasks run on the global executor, so this gives them a few turns.
    func settle() async {
        var idleRounds = 0
        while idleRounds < 3 {
            let before = executor.activity.value
            await executor.flush()
            await ensemble.flush()
            await Task.yield()
            idleRounds = executor.activity.value == before ? idleRounds + 1 : 0
        }
    }
}
