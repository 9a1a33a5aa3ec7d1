import ZooKeeper

/// One of the library's own locks. The methods of ``Lockable`` forward to these, so that a call through the protocol is
/// the same as a direct call.
///
/// They are not requirements of ``Lockable`` itself, because a test double should need to implement only one method.
protocol LockRecipe: Lockable<Lease> {
    /// Acquires a new lease, as the recipe's `acquire` does, for a method with untyped `throws`.
    func newLease(timeout: Duration?, file: String, line: Int) async throws -> Lease

    /// Returns the lease that the recipe's `withLockIfAvailable` runs its body under, or `nil` if it returns `nil`.
    ///
    /// - Parameter timeout: `nil` for the overload that has no timeout.
    func leaseIfAvailable(timeout: Duration?, file: String, line: Int) async throws -> LockQueue.BodyLease?
}

extension DistributedLock: LockRecipe {
    func newLease(timeout: Duration?, file: String, line: Int) async throws -> Lease {
        try await client.behavior.untyped { try await acquire(timeout: timeout, file: file, line: line) }
    }

    func leaseIfAvailable(timeout: Duration?, file: String, line: Int) async throws -> LockQueue.BodyLease? {
        try await client.leaseUnlessTimedOut { () async throws(LockError) in
            try await joinOrAcquire(timeout: timeout ?? .zero, file: file, line: line)
        }
    }
}

extension DistributedReadWriteLock.Side: LockRecipe {
    func newLease(timeout: Duration?, file: String, line: Int) async throws -> Lease {
        try await client.behavior.untyped { try await acquire(timeout: timeout, file: file, line: line) }
    }

    func leaseIfAvailable(timeout: Duration?, file: String, line: Int) async throws -> LockQueue.BodyLease? {
        try await client.leaseUnlessTimedOut { () async throws(LockError) in
            try await joinOrAcquire(timeout: timeout ?? .zero, onlyIfAvailable: timeout == nil, file: file, line: line)
        }
    }
}

extension DistributedSemaphore: LockRecipe {
    func newLease(timeout: Duration?, file: String, line: Int) async throws -> Lease {
        try await client.behavior.untyped { try await acquire(timeout: timeout, file: file, line: line) }
    }

    func leaseIfAvailable(timeout: Duration?, file: String, line: Int) async throws -> LockQueue.BodyLease? {
        try await client.leaseUnlessTimedOut { () async throws(LockError) in
            try await joinOrAcquire(1, timeout: timeout ?? .zero, file: file, line: line)
        }
    }
}

extension MultiLock: LockRecipe {
    func newLease(timeout: Duration?, file: String, line: Int) async throws -> Lease {
        try await client.behavior.untyped { try await acquire(timeout: timeout, file: file, line: line) }
    }

    func leaseIfAvailable(timeout: Duration?, file: String, line: Int) async throws -> LockQueue.BodyLease? {
        try await client.leaseUnlessTimedOut { () async throws(LockError) in
            LockQueue.BodyLease(lease: try await acquire(timeout: timeout ?? .zero, file: file, line: line))
        }
    }
}

extension ZooKeeperClient {
    /// Like ``unlessTimedOut(_:)``, for a method with untyped `throws`.
    @inline(__always) func leaseUnlessTimedOut<Held: Sendable>(
        _ acquire: () async throws(LockError) -> Held
    ) async throws -> Held? {
        try await behavior.untyped { try await unlessTimedOut(acquire) }
    }
}
