package import ZooKeeper

#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

/// Reads and writes the record of a scheduled job. Every write is in a transaction that checks the runner's lease.
package struct JobLedger: Sendable {
    /// An attempt whose start has been recorded.
    package struct Attempt: Sendable {
        let record: JobRecord
        fileprivate let version: Int32
        fileprivate let start = ContinuousClock.now
    }

    /// A period starts too far ahead of the servers' clock. Recording it would block all instances until that time.
    package struct ClockError: Error, CustomStringConvertible {
        let path: NodePath
        let lead: Duration

        package var description: String {
            "schedule \(path): the period starts \(lead.components.seconds) s after the current time of the ZooKeeper "
                + "leader, so the job did not run; correct the clock of this machine or of the servers"
        }
    }

    let path: NodePath
    private let node: NodePath
    private let client: ZooKeeperClient
    private let label: String?
    private let acl: [ACL]

    /// - Parameter path: The path of the lock that the job's runners hold.
    package init(_ path: NodePath, client: ZooKeeperClient, label: String?, acl: [ACL]) throws(ZooKeeperError) {
        (self.path, self.client, self.label, self.acl) = (path, client, label, acl)
        node = try path.appending(JobRecord.nodeName)
    }

    func read(_ retry: RetryDeadline) async throws(LockError) -> JobRecord? {
        try await retry.perform(on: path) { () async throws(ZooKeeperError) in
            try JobRecord(try await client.getIfExists(node)?.data ?? [], at: node)
        }
    }

    /// Records the start of an attempt for the current period, for a caller that an external scheduler has started.
    ///
    /// - Returns: `nil` if that period is complete, or a later one has started.
    /// - Throws: ``LockError`` or ``ClockError``.
    package func beginCurrentPeriod(of schedule: JobSchedule, holding lease: Lease) async throws -> Attempt? {
        let now = Date().milliseconds
        let previous = try await read(.whileHeld(lease))
        guard let period = schedule.period(containing: now),
            previous?.allowsAttempt(for: period.start, maximumAttempts: .max) ?? true
        else { return nil }
        return try await begin(period, after: previous, at: now, checksClock: true, holding: lease)
    }

    /// Records the start of an attempt.
    ///
    /// - Parameter previous: The record, which the caller must have read while holding `lease`.
    func begin(
        _ period: JobPeriod, after previous: JobRecord?, at now: Int64, checksClock: Bool, holding lease: Lease
    ) async throws -> Attempt {
        // Rewrite the current data, because only the response to a write shows the leader's time.
        let stat = try await RetryDeadline.whileHeld(lease).perform(on: path) { () async throws(ZooKeeperError) in
            if previous == nil { try await client.createIfMissing(node, acl: acl) }
            let (data, stat) = try await client.get(node)
            // Only a runner that has taken the lock from this one can have changed the record.
            guard try JobRecord(data, at: node) == previous else { return Stat?.none }
            return try await write(data, replacing: stat.version, holding: lease)
        }
        guard let stat else { throw Self.lost(lease) }
        let lead = Duration.milliseconds(period.start - stat.mtime)
        if checksClock, lead > max(period.length ?? .zero, .seconds(3600)) { throw ClockError(path: path, lead: lead) }
        let record = JobRecord(
            period: period.start, after: previous, owner: .current(label: label), holder: String(lease.node.name),
            started: now)
        let written = try await RetryDeadline.whileHeld(lease).perform(on: path) { () async throws(ZooKeeperError) in
            try await write(record.data, replacing: stat.version, holding: lease)
        }
        guard let written else { throw Self.lost(lease) }
        return Attempt(record: record, version: written.version)
    }

    /// Records the outcome of an attempt. Cancellation does not interrupt this call.
    ///
    /// The write is retried for two session timeouts, even after the lease has expired locally. The servers accept it
    /// for as long as the runner's znode exists, and giving up would make another instance repeat finished work.
    ///
    /// If the job runs inside another body and that body loses its lease, the call returns immediately. The write then
    /// continues in the background, and the job's lock is released after it.
    ///
    /// - Parameter failure: The description of the error, or `nil` if the period is complete.
    package func finish(_ attempt: Attempt, failure: String?, holding lease: Lease) async throws(LockError) {
        let record = attempt.record.finished(after: .now - attempt.start, failure: failure)
        let deadline = ContinuousClock.now + (lease.contender.session?.timeout ?? .zero) * 2
        let outcome = Promise<LockError?>()
        let enclosingLoss = EnclosingLoss.ofCurrentTask(ignoring: lease)?.observe { outcome.resolve(nil) }
        defer { enclosingLoss?.end() }
        let defersRelease = enclosingLoss != nil && lease.deferRelease()
        Task.detached {
            var failure: LockError?
            do throws(LockError) {
                let stat = try await RetryDeadline.until(deadline).perform(on: path) {
                    () async throws(ZooKeeperError) in
                    try await self.write(record.data, replacing: attempt.version, holding: lease)
                }
                if stat == nil { failure = Self.lost(lease) }
            } catch {
                failure = error
            }
            if defersRelease { lease.allowRelease() }
            outcome.resolve(failure)
        }
        if let error = await outcome.value() { throw error }
    }

    /// Writes the record if the lease's znode exists. It is safe to repeat this call after a lost response.
    ///
    /// - Returns: `nil` if the lock has been lost, or another client has changed the record.
    private func write(
        _ data: [UInt8], replacing version: Int32, holding lease: Lease
    ) async throws(ZooKeeperError) -> Stat? {
        var transaction = Transaction()
        transaction.set(node, data: data, version: version)
        do throws(ZooKeeperError) {
            guard case .set(let stat)? = try await client.commit(lease.guard(transaction)).first else { return nil }
            return stat
        } catch {
            guard error.code == .badVersion || error.code == .noNode else { throw error }
            guard let current = try await client.getIfExists(node) else { return nil }
            return current.data == data && current.stat.version != version ? current.stat : nil
        }
    }

    private static func lost(_ lease: Lease) -> LockError {
        .lost(lease.path, lease.currentLoss() ?? .nodeDeleted, token: lease.fencingToken)
    }
}
