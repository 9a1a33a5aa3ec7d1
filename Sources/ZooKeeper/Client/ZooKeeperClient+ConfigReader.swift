#if ConfigurationSupport
public import Configuration

extension ZooKeeperClient.Configuration {
    /// Reads the settings from swift-configuration.
    ///
    /// ```swift
    /// let config = ConfigReader(provider: EnvironmentVariablesProvider())
    /// let client = try ZooKeeperClient(.init(config: config.scoped(to: "zookeeper")))
    /// ```
    ///
    /// | Key | Environment variable (with the scope `zookeeper`) | Setting |
    /// |---|---|---|
    /// | `servers` | `ZOOKEEPER_SERVERS` | ``servers``, required |
    /// | `session.timeout` | `ZOOKEEPER_SESSION_TIMEOUT` | ``sessionTimeout``, in seconds |
    /// | `request.timeout` | `ZOOKEEPER_REQUEST_TIMEOUT` | ``requestTimeout``, in seconds |
    /// | `connect.timeout` | `ZOOKEEPER_CONNECT_TIMEOUT` | ``connectTimeout``, in seconds |
    /// | `user`, `password` | `ZOOKEEPER_USER`, `ZOOKEEPER_PASSWORD` | Digest ``credentials``; set both or neither |
    ///
    /// A timeout can be a number or a numeric string.
    ///
    /// - Throws: The error thrown by the `ConfigReader` if `servers` is missing, or ``ZooKeeperError`` with the code
    ///   `invalidArgument` if a value cannot be parsed.
    public init(config: ConfigReader) throws {
        self.init(servers: try config.requiredString(forKey: "servers"))
        sessionTimeout = try Self.seconds("session.timeout", config) ?? sessionTimeout
        requestTimeout = try Self.seconds("request.timeout", config) ?? requestTimeout
        connectTimeout = try Self.seconds("connect.timeout", config) ?? connectTimeout
        switch (try Self.string("user", config), try Self.string("password", config, isSecret: true)) {
        case (let user?, let password?): credentials = [.digest(user: user, password: password)]
        case (nil, nil): break
        case (.some, nil): throw Self.invalidSetting("user is set without a password: set both or neither")
        case (nil, .some): throw Self.invalidSetting("password is set without a user: set both or neither")
        }
    }

    private static func seconds(_ key: ConfigKey, _ config: ConfigReader) throws -> Duration? {
        let text =
            config.string(forKey: key) ?? config.double(forKey: key)?.description
            ?? config.int(forKey: key)?.description
        guard let text else {
            guard hasValue(key, config) else { return nil }
            throw invalidSetting("\(key) is neither a number nor a string: set it to a number of seconds")
        }
        guard let seconds = Double(text), seconds.isFinite, abs(seconds) < 1e9 else {
            throw invalidSetting("'\(text)' is not a valid \(key): set it to a number of seconds")
        }
        return .seconds(seconds)
    }

    /// A number is rejected instead of converted, because its original spelling, such as `007`, is lost.
    private static func string(_ key: ConfigKey, _ config: ConfigReader, isSecret: Bool = false) throws -> String? {
        if let text = config.string(forKey: key, isSecret: isSecret) { return text }
        guard hasValue(key, config, isSecret: isSecret) else { return nil }
        throw invalidSetting("\(key) is not a string: put the value in quotes")
    }

    /// Returns whether `key` has a value of any type other than a string. A `ConfigReader` returns `nil` both for a
    /// missing value and for a value of another type, and the errors that distinguish the two cases are not public.
    private static func hasValue(_ key: ConfigKey, _ config: ConfigReader, isSecret: Bool = false) -> Bool {
        config.int(forKey: key, isSecret: isSecret) != nil || config.double(forKey: key, isSecret: isSecret) != nil
            || config.bool(forKey: key, isSecret: isSecret) != nil
            || config.bytes(forKey: key, isSecret: isSecret) != nil
            || config.stringArray(forKey: key, isSecret: isSecret) != nil
            || config.intArray(forKey: key, isSecret: isSecret) != nil
            || config.doubleArray(forKey: key, isSecret: isSecret) != nil
            || config.boolArray(forKey: key, isSecret: isSecret) != nil
            || config.byteChunkArray(forKey: key, isSecret: isSecret) != nil
    }

    private static func invalidSetting(_ detail: String) -> ZooKeeperError {
        ZooKeeperError(.invalidArgument, operation: "configure", detail: detail)
    }
}
#endif
