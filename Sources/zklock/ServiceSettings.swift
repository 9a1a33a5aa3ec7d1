import ArgumentParser
import ZooKeeper

#if ConfigurationSupport
import Configuration
#endif

/// The `ZOOKEEPER_` variables that configure a service, so that zklock works in that service's container.
///
/// They are read by the same code as in the service, and apply only together with ``serversVariable``. The service's
/// passwords are therefore never sent to other servers.
struct ServiceSettings {
    static let serversVariable = "ZOOKEEPER_SERVERS"

    var sessionTimeout: Duration?
    var credentials: [Credential] = []
    var tls: TLS?
    var sasl: SASL?

    /// - Throws: `ValidationError` if a variable is invalid.
    static func fromEnvironment() throws -> ServiceSettings {
        #if ConfigurationSupport
        let config = ConfigReader(provider: EnvironmentVariablesProvider()).scoped(to: "zookeeper")
        do {
            let service = try ZooKeeperClient.Configuration(servers: "", config: config)
            return ServiceSettings(
                sessionTimeout: Environment["ZOOKEEPER_SESSION_TIMEOUT"].map { _ in service.sessionTimeout },
                credentials: service.credentials, tls: service.tls, sasl: service.sasl)
        } catch let error as ZooKeeperError {
            throw ValidationError("invalid ZOOKEEPER_ variables: \(error.detail)")
        }
        #else
        throw ValidationError(
            "this build lacks the ConfigurationSupport trait, and cannot read \(serversVariable): set ZKLOCK_SERVERS")
        #endif
    }

    var hasIdentity: Bool { !credentials.isEmpty || sasl != nil || tls?.certificateFile.isEmpty == false }
}
