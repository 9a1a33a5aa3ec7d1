#if ConfigurationSupport
import Configuration
import Testing
import ZooKeeper

@Suite struct ConfigReaderTests {
    private func read(_ variables: [String: String]) throws -> ZooKeeperClient.Configuration {
        let config = ConfigReader(provider: EnvironmentVariablesProvider(environmentVariables: variables))
        return try .init(config: config.scoped(to: "zookeeper"))
    }

    @Test func settingsAreReadFromEnvironmentVariables() throws {
        let all = try read([
            "ZOOKEEPER_SERVERS": "zk1:2181,zk2:2181/shop", "ZOOKEEPER_SESSION_TIMEOUT": "15",
            "ZOOKEEPER_REQUEST_TIMEOUT": "2.5", "ZOOKEEPER_CONNECT_TIMEOUT": "3", "ZOOKEEPER_USER": "shop",
            "ZOOKEEPER_PASSWORD": "secret",
        ])
        #expect(all.servers == "zk1:2181,zk2:2181/shop")
        #expect(all.sessionTimeout == .seconds(15))
        #expect(all.requestTimeout == .milliseconds(2500))
        #expect(all.connectTimeout == .seconds(3))
        #expect(all.credentials == [.digest(user: "shop", password: "secret")])
        let few = try read(["ZOOKEEPER_SERVERS": "zk1"])
        #expect(few.sessionTimeout == ZooKeeperClient.Configuration(servers: "zk1").sessionTimeout)
        #expect(few.credentials.isEmpty)
    }

    private func read(_ key: AbsoluteConfigKey, _ value: ConfigValue) throws -> ZooKeeperClient.Configuration {
        try .init(config: ConfigReader(provider: InMemoryProvider(values: ["servers": "zk1", key: value])))
    }

    @Test(arguments: ["30", 30, 30.0] as [ConfigValue])
    func timeoutIsReadFromAStringOrANumber(_ value: ConfigValue) throws {
        #expect(try read("session.timeout", value).sessionTimeout == .seconds(30))
        #expect(try read("request.timeout", value).requestTimeout == .seconds(30))
        #expect(try read("connect.timeout", value).connectTimeout == .seconds(30))
    }

    @Test(
        arguments: [
            ("session.timeout", true), ("request.timeout", ConfigValue(.intArray([30]), isSecret: false)),
            ("connect.timeout", ConfigValue(.double(.nan), isSecret: false)), ("user", 4711), ("password", 4711),
        ] as [(AbsoluteConfigKey, ConfigValue)])
    func valueOfTheWrongTypeIsAnErrorThatNamesTheKey(_ key: AbsoluteConfigKey, _ value: ConfigValue) throws {
        let error = try #require(throws: ZooKeeperError.self) { try read(key, value) }
        #expect(error.code == .invalidArgument && "\(error)".contains("\(key)") && !"\(error)".contains("4711"))
    }

    @Test(arguments: [
        [:],
        ["ZOOKEEPER_SERVERS": "zk1", "ZOOKEEPER_SESSION_TIMEOUT": "soon"],
        ["ZOOKEEPER_SERVERS": "zk1", "ZOOKEEPER_REQUEST_TIMEOUT": "1e300"],
        ["ZOOKEEPER_SERVERS": "zk1", "ZOOKEEPER_USER": "shop"],
        ["ZOOKEEPER_SERVERS": "zk1", "ZOOKEEPER_PASSWORD": "secret"],
    ])
    func invalidSettingsAreRejectedWithoutRevealingThePassword(_ variables: [String: String]) {
        let error = #expect(throws: (any Error).self) { try read(variables) }
        #expect(!"\(error as Any)".contains("secret"))
    }
}
#endif
