extension ZooKeeperClient {
    #if MetricsSupport
    /// The backend that was current when the client was created.
    package var metricsBackend: MetricsBackend? { keeper.metrics?.backend }
    #endif

    /// Records in the metrics that a holder has run out of lease.
    package func recordExpiredLease() { keeper.metrics?.recordExpiredLease() }
}

extension SessionKeeper: SampledClient {
    var state: SessionState { broadcast.state }

    var health: SessionHealth {
        let timeout = configuration.sessionTimeout
        return currentSession?.health ?? SessionHealth(lease: .init(remaining: timeout, timeout: timeout))
    }
}
