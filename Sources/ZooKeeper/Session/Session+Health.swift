import _ZooKeeperMutex

/// How close a session is to its limits at one moment.
struct SessionHealth: Hashable, Sendable {
    struct LeaseMargin: Hashable, Sendable {
        /// The time until the first holder must stop. It equals `timeout` if no holder depends on the lease.
        var remaining: Duration
        var timeout: Duration

        var fraction: Double { remaining / timeout }
    }

    var lease: LeaseMargin
    /// The fraction of the watch budget that watches with subscribers take.
    var watchUsage = 0.0
    /// The fraction of `maximumEphemeralBytes` that is used or reserved.
    var ephemeralUsage = 0.0
    var queuedCalls = 0
}

extension Session {
    var health: SessionHealth {
        core.withLock { core in
            let remaining = core.lease.deadline.map { max(.zero, $0 - .now) }
            return SessionHealth(
                lease: .init(remaining: remaining ?? core.timeout, timeout: core.timeout),
                watchUsage: Double(core.watches.bytesInUse) / Double(WatchTable.byteBudget),
                ephemeralUsage: Double(core.ephemeralBytes) / Double(max(1, ephemeralLimit)),
                queuedCalls: core.delegate?.queuedCallCount ?? 0)
        }
    }
}
