public import ZooKeeper

#if canImport(FoundationEssentials)
public import FoundationEssentials
#else
public import Foundation
#endif

extension RunOnce {
    /// The error for a call whose path belongs to a request with another ``Options/fingerprint``. Its body has not run.
    ///
    /// Its category is `invalidUse`. `current()` can throw only `ZooKeeperError`, so it reports a mismatch with the
    /// code `invalidArgument`, which has the same category.
    public struct FingerprintMismatch: LocalizedError, Hashable, CustomStringConvertible {
        /// The path of the result.
        public let path: NodePath

        static let detail: String =
            "the path belongs to a request with another fingerprint; if this is a retry, keep its key and check that "
            + "it produces the same fingerprint, because the work may already have been done"

        public var description: String { "run once \(path): \(Self.detail)" }
        public var errorDescription: String? { description }
    }

    static let maximumFingerprintLength: Int = 1024

    /// The bytes of the fingerprint, because `String` considers some different texts equal.
    var fingerprint: [UInt8]? { options.fingerprint.map { Array($0.utf8) } }

    var startTimeout: LockError {
        let detail = "the fingerprint was not stored in time, because the result was invalidated or changed; try again"
        return .session(.timeout(causedBy: .requestTimedOut, operation: "run once", path: path, detail: detail))
    }

    /// Stores the request's fingerprint before a body starts, so that a different request is rejected even if that body
    /// fails. Returns the new snapshot, or `nil` if the caller must read again.
    ///
    /// - Parameter usesPlaceholder: Whether to create and delete the result's znode first, which keeps the new znode
    ///   visible on servers that replay their log incorrectly; see ``Placeholder``.
    func recordStart(replacing snapshot: RunOnceSnapshot, _ lease: Lease, usesPlaceholder: Bool)
        async throws(ZooKeeperError) -> RunOnceSnapshot?
    {
        let record = makeRecord(.started, run: RandomUUID.next())
        let write = transaction(storing: record, replacing: snapshot, lease, usesPlaceholder: usesPlaceholder)
        do {
            guard let stat = try await client.direct.commit(write).firstStat else { return nil }
            return RunOnceSnapshot(record, stat)
        } catch {
            switch (error.code, error.failedOperation) {
            // The caller's next read throws the loss.
            case (.noNode, Self.leaseCheckIndex): _ = lease.recordDeletedNode()
            // Only the placeholder needs the `delete` permission, so the write may succeed without it.
            case (.notAuthorized, _) where usesPlaceholder:
                return try await recordStart(replacing: snapshot, lease, usesPlaceholder: false)
            // The result's znode has changed since the snapshot.
            case (.nodeExists, _), (.badVersion, _), (.noNode, _): break
            default: throw error
            }
            return nil
        }
    }
}
