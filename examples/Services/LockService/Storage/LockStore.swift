import ZooKeeper
import ZooKeeperLocks

/// Stores the locks and the registry of instances in ZooKeeper. No other type in the service knows the znode paths.
struct LockStore: Sendable {
    let client: ZooKeeperClient

    private static let locks = "/lock-service/locks"

    /// Waits for the lock and returns its lease.
    ///
    /// - Parameter onPosition: Called with the number of contenders ahead whenever that may have changed.
    func acquire(
        _ name: String, owner: String, onPosition: @escaping @Sendable (Int) -> Void
    ) async throws(LockError) -> Lease {
        var options = DistributedLock.Options()
        options.label = owner
        // All versions of the service must use the same queue for a name. A keyed lock would escape some names, such as
        // those with ":" or "@", so they use a plain lock.
        if let keyed = try? client.keyedLock(Self.locks, options: options),
            (try? keyed.path(of: name))?.string == path(name)
        {
            return try await keyed.acquire(name, onPosition: { onPosition($0.ahead) })
        }
        let lock: DistributedLock
        do { lock = try client.lock(path(name), options: options) } catch { throw .session(error) }
        return try await lock.acquire { onPosition($0.ahead) }
    }

    /// Returns the lock's holder and waiters.
    func queue(of lock: String) async throws(ZooKeeperError) -> QueueSnapshot {
        try await client.queue(of: try NodePath(path(lock)))
    }

    private func path(_ lock: String) -> String { "\(Self.locks)/\(lock)" }

    // MARK: Instances

    /// Registers this instance's address in an ephemeral znode, and registers it again after each reconnection.
    func register(_ instance: String, at address: String) async {
        for await state in client.states where state == .connected {
            guard let path = try? NodePath("/lock-service/instances/\(instance)") else { return }
            // Ignore errors, because the loop runs again for the next connection or session.
            _ = try? await client.ensureExists(path.parent ?? .root)
            _ = try? await client.create(path, data: Array(address.utf8), mode: .ephemeral)
        }
    }

    /// Returns the address of another instance, or `nil` if it is not registered.
    func address(of instance: String) async throws(ZooKeeperError) -> String? {
        let path = try NodePath("/lock-service/instances").appending(instance)
        return try await client.getIfExists(path).map { String(decoding: $0.data, as: UTF8.self) }
    }
}
