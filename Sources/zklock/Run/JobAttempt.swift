import ZooKeeper
import ZooKeeperLocks

/// An attempt to run the command of `zklock run --once-per`, whose start is in the job's record.
struct JobAttempt: Sendable {
    private let ledger: JobLedger
    private let attempt: JobLedger.Attempt
    let lease: Lease

    /// Records the start of an attempt, or returns `nil` if the current period needs no further run.
    init?(_ plan: RunPlan, every period: Duration, _ client: ZooKeeperClient, holding lease: Lease) async throws {
        let ledger = try plan.ledger(client)
        guard let attempt = try await ledger.beginCurrentPeriod(of: .every(period), holding: lease) else { return nil }
        (self.ledger, self.attempt, self.lease) = (ledger, attempt, lease)
    }

    /// The start of the period, in seconds since 1970.
    var periodStart: Int64 { attempt.scheduled / 1000 }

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
    /// Returns whether the job's record shows that the current `--once-per` period needs no further run.
    func isPeriodComplete(_ client: ZooKeeperClient, reporter: StatusReporter) async -> Bool {
        guard let period else { return false }
        // Ignore errors here. The record is read again under the lock, which reports them.
        let isComplete = try? await client.isCurrentPeriodComplete(ofJobAt: path, on: .every(period)) {
            reporter.error("\(path): \($0)")
        }
        return isComplete ?? false
    }

    fileprivate func ledger(_ client: ZooKeeperClient) throws(ZooKeeperError) -> JobLedger {
        try JobLedger(path, client: client, label: label, acl: acl)
    }
}
