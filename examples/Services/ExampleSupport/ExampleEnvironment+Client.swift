public import ZooKeeper

extension ExampleEnvironment {
    /// Returns a client configuration for these servers that logs errors to standard error.
    public func configuration(_ label: String) -> ZooKeeperClient.Configuration {
        var configuration = ZooKeeperClient.Configuration(servers: servers)
        configuration.sessionTimeout = sessionTimeout
        configuration.logger = .errorsOnly(label)
        return configuration
    }
}
