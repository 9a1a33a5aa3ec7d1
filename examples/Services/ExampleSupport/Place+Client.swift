public import ZooKeeper

extension Place {
    /// Returns a client configuration for these servers that logs errors to standard error.
    public func configuration(_ label: String) -> ZooKeeperClient.Configuration {
        var configuration = ZooKeeperClient.Configuration(servers: servers)
        configuration.sessionTimeout = sessionTimeout
        configuration.logger = .ofErrors(label)
        return configuration
    }
}
