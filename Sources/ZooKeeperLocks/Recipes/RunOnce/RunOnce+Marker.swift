public import ZooKeeper

#if canImport(FoundationEssentials)
public import FoundationEssentials
#else
public import Foundation
#endif

/// The marker that keeps finished work from running again if its result cannot be stored.
extension RunOnce {
    /// The error for a call whose work is already done, but whose result could not be stored. Its body has not run.
    public struct ResultNotStored: LocalizedError, Hashable, CustomStringConvertible {
        /// The path of the result.
        public let path: NodePath
        /// The process that has done the work. Its log says why the result was not stored.
        public let owner: Owner?

        var detail: String {
            "the work has finished" + (owner.map { " in \($0)" } ?? "") + ", but its result could not be stored; "
                + "if it is safe to repeat, call invalidate() or run 'zklock result invalidate'"
        }

        public var description: String { "run once \(path): \(detail)" }
        public var errorDescription: String? { description }
    }

    /// Tries the write of the marker without executing it, so that a body does not start unless the quota and the ACL
    /// allow its end to be recorded.
    ///
    /// - Returns: `false` if `snapshot` is out of date.
    func tryMarker(replacing snapshot: RunOnceSnapshot, _ lease: Lease) async throws(ZooKeeperError) -> Bool {
        let marker = makeRecord(.finished, run: RandomUUID.next())
        var trial = transaction(storing: marker, replacing: snapshot, lease, usesPlaceholder: false)
        let failingIndex = trial.operations.count
        // A transaction that fails changes nothing, and so wakes no waiter.
        trial.check(result, version: .max)
        do {
            _ = try await client.direct.commit(trial)
            return false
        } catch {
            switch (error.code, error.failedOperation) {
            case (_, failingIndex): return true
            // The caller's next step throws the loss.
            case (.noNode, Self.leaseCheckIndex): _ = lease.recordDeletedNode()
            case (.nodeExists, _), (.badVersion, _), (.noNode, _): break
            default: throw error
            }
            return false
        }
    }
}
