public import ZooKeeper

#if canImport(FoundationEssentials)
public import FoundationEssentials
#else
public import Foundation
#endif

/// An error specific to ``RunOnce``. Lock and session failures are reported as ``LockError`` instead.
public enum RunOnceError: Error, Hashable, Sendable {
    /// The computation that the caller was waiting for failed in another process. See ``RunOnce/Failure/share``.
    case failed(NodePath, description: String, by: Owner?)
    /// The result is `length` bytes, which exceeds `limit`. The work counts as done, so other calls throw
    /// ``RunOnce/ResultNotStored``. Store large data elsewhere, and use its location as the result.
    case tooLarge(NodePath, length: Int, limit: Int)
}

extension RunOnceError: CustomStringConvertible {
    public var description: String {
        switch self {
        case .failed(let path, let description, let owner):
            "run once \(path): the computation failed"
                + (owner.map { " in \($0)" } ?? "") + ": \(description.sanitized)"
        case .tooLarge(let path, let length, let limit):
            "run once \(path): the result is \(length) bytes, which exceeds the limit of \(limit) bytes; "
                + "store the data elsewhere and return its location"
        }
    }
}

extension RunOnceError: LocalizedError {
    public var errorDescription: String? { description }
}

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
}
