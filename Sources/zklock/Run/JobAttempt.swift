import ZooKeeper
import ZooKeeperLocks

/// An attempt to run the command of `zklock run --once-per`, whose start is in the job's record.
struct JobAttempt: Sendable {
    fileprivate let ledger: JobLedger
    fileprivate let attempt: JobLedger.Attempt
    let lease: Lease
    /// The decision to start the attempt.
    let outcome: Firing.Outcome

    /// Waits until an operator stops the attempt, and returns who did so and why, or `nil` if the client closes first.
    func waitForStop() async -> String? { await ledger.waitForStop(of: attempt) }

    /// Records the outcome, and returns the error if that is not possible.
    ///
    /// - Parameter failure: Why the attempt failed, or `nil` if it has completed the period.
    func finish(failure: String?) async -> LockError? {
        do {
            try await ledger.finish(attempt, failure: failure, holding: lease)
            return nil
        } catch {
            return error
        }
    }
}

extension RunPlan {
    /// Returns the outcome of a `--once-per` run whose command must not start, if that is known without the lock.
    func skip(_ client: ZooKeeperClient) async -> Firing.Outcome? {
        // Ignore errors here. The job is read again under the lock, which reports them.
        guard let firing, let outcome = try? await ledger(client).outcome(of: firing) else { return nil }
        return outcome.verdict == .run ? nil : outcome
    }

    /// Records the start of an attempt unless the period must be skipped, and returns the event that reports the result.
    func beginAttempt(for firing: Firing, _ client: ZooKeeperClient, holding lease: Lease) async -> LockedRun.Event {
        do {
            let ledger = try ledger(client)
            let (outcome, attempt) = try await ledger.begin(firing, holding: lease)
            guard let attempt else { return .periodSkipped(outcome) }
            return .attemptBegan(
                .success(JobAttempt(ledger: ledger, attempt: attempt, lease: lease, outcome: outcome)), lease)
        } catch {
            return .attemptBegan(.failure(error), lease)
        }
    }

    func ledger(_ client: ZooKeeperClient) throws(ZooKeeperError) -> JobLedger {
        try JobLedger(path, client: client, label: label, acl: acl)
    }
}
