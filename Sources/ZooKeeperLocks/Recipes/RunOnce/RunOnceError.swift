public import ZooKeeper

/// The reason why there is no result, if it is not a ``LockError``.
public enum RunOnceError: Error, Hashable, Sendable {
    /// The computation that the caller waited for has failed in another process; see ``RunOnce/Failure/share``.
    case failed(NodePath, description: String, by: Owner?)
    /// The result has `length` bytes, more than the `limit`. Nothing was stored, and the waiters compute in their turn.
    /// Store large data elsewhere, and only its location here.
    case tooLarge(NodePath, length: Int, limit: Int)
}

extension RunOnceError: CustomStringConvertible {
    public var description: String {
        switch self {
        case .failed(let path, let description, let owner):
            "run once \(path): the computation failed"
                + (owner.map { " in \($0)" } ?? "") + ": \(description.plain)"
        case .tooLarge(let path, let length, let limit):
            "run once \(path): the result has \(length) bytes, more than the limit of \(limit): "
                + "store it elsewhere, and only its location here"
        }
    }
}
