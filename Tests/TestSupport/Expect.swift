import Testing
import ZooKeeper
import ZooKeeperLocks

/// Expects `body` to throw a ``ZooKeeperError`` with the given code.
package func expect<R>(
    _ code: ZooKeeperError.Code,
    isolation: isolated (any Actor)? = #isolation,
    sourceLocation: SourceLocation = #_sourceLocation,
    _ body: () async throws -> R
) async {
    do {
        _ = try await body()
        Issue.record("expected \(code), but no error was thrown", sourceLocation: sourceLocation)
    } catch {
        guard (error as? ZooKeeperError)?.code != code else { return }
        Issue.record(error, "expected \(code)", sourceLocation: sourceLocation)
    }
}

extension LockError {
    /// The underlying client error, if any.
    package var session: ZooKeeperError? {
        if case .session(let error) = self { error } else { nil }
    }
}
