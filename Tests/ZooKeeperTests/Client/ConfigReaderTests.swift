#if ConfigurationSupport
import Configuration
import TestSupport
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
            "ZOOKEEPER_PASSWORD": "secret", "ZOOKEEPER_EPHEMERAL_LIMIT": "500000", "ZOOKEEPER_WAITING_LIMIT": "1000",
            "ZOOKEEPER_FOLLOW_RECONFIGURATION": "true", "ZOOKEEPER_SERVER_TICK": "0.5",
        ])
        #expect(all.followsReconfiguration)
        #expect(all.maximumEphemeralBytes == 500_000 && all.maximumWaitingCalls == 1_000)
        #expect(all.servers == "zk1:2181,zk2:2181/shop")
        #expect(all.sessionTimeout == .seconds(15))
        #expect(all.requestTimeout == .milliseconds(2500))
        #expect(all.connectTimeout == .seconds(3))
        #expect(all.credentials == [.digest(user: "shop", password: "secret")])
        let few = try read(["ZOOKEEPER_SERVERS": "zk1"])
        #expect(
            few.sessionTimeout == ZooKeeperClient.Configuration(servers: "zk1").sessionTimeout)
        #expect(all.tickTime == .milliseconds(500) && few.tickTime == nil)
        #expect(few.credentials.isEmpty && !few.followsReconfiguration && few.maximumWaitingCalls == nil)
    }

    @Test(arguments: [
        "SERVERS", "SESSION_TIMEOUT", "SESSION_FILE", "TRANSPORT", "USER", "PASSWORD", "TLS_CA", "TLS_ENABLED",
        "SASL_MECHANISM", "WAITING_LIMIT",
    ])
    func windowsLineEndsAreNamedWithoutQuotingLaterLines(name: String) {
        var variables = ["ZOOKEEPER_SERVERS": "127.0.0.1:1"]
        variables["ZOOKEEPER_" + name] = "1\r\nDATABASE_PASSWORD=sesame\r\n"
        let error = #expect(throws: ZooKeeperError.self) { try read(variables) }
        #expect(error?.detail.contains("CRLF") == true && error?.detail.contains("sesame") == false)
    }

    @Test func quotesAndBlanksAreIgnoredExceptInALogin() throws {
        let typed = try read([
            "ZOOKEEPER_SERVERS": #""zk1:2181, zk2:2181""#, "ZOOKEEPER_SESSION_TIMEOUT": "'1 min'\r",
            "ZOOKEEPER_REQUEST_TIMEOUT": #""2.5""#, "ZOOKEEPER_TLS_ENABLED": #""False""#,
            "ZOOKEEPER_WAITING_LIMIT": "7 ",
            "ZOOKEEPER_TRANSPORT": "'c'", "ZOOKEEPER_USER": "shop", "ZOOKEEPER_PASSWORD": "'secret' ",
        ])
        #expect(typed.servers == "zk1:2181,zk2:2181" && typed.tls == nil && typed.transport == .cClient)
        #expect(typed.sessionTimeout == .seconds(60) && typed.requestTimeout == .milliseconds(2500))
        #expect(typed.maximumWaitingCalls == 7)
        #expect(typed.credentials == [.digest(user: "shop", password: "'secret' ")])
    }

    @Test(arguments: [
        ("shop", "", "password is empty"), ("", "sesame", "user is empty"), ("shop", #""""#, "password is empty"),
        (#""shop""#, #""sesame""#, "quote"),
    ])
    func emptyOrQuotedLoginIsRejected(user: String, password: String, cause: String) {
        let error = #expect(throws: ZooKeeperError.self) {
            try read(["ZOOKEEPER_SERVERS": "zk1", "ZOOKEEPER_USER": user, "ZOOKEEPER_PASSWORD": password])
        }
        #expect(error?.detail.contains(cause) == true && error?.detail.contains("sesame") == false)
    }

    @Test(arguments: [(#""a:1,b:1/shop""#, "quotes"), ("'a:1/shop'", "quotes"), ("a:1/shop # production", "comment")])
    func quoteOrCommentNeverBecomesPartOfAChroot(servers: String, cause: String) {
        let error = #expect(throws: ZooKeeperError.self) { try read(["ZOOKEEPER_SERVERS": servers]).validate() }
        #expect(error?.detail.contains(cause) == true)
    }

    @Test func waitingLimitCanBeRemoved() throws {
        #expect(try read("waiting.limit", "none").maximumWaitingCalls == .max)
    }

    private func read(_ key: AbsoluteConfigKey, _ value: ConfigValue) throws -> ZooKeeperClient.Configuration {
        try .init(
            config: ConfigReader(provider: InMemoryProvider(values: ["servers": "zk1", key: value])))
    }

    @Test(arguments: [500, 0, -1, "500s", "", true] as [ConfigValue])
    func tickThatIsNotAPlausibleNumberOfSecondsIsRejected(_ value: ConfigValue) throws {
        let error = try #require(throws: ZooKeeperError.self) { try read("server.tick", value) }
        #expect(error.code == .invalidArgument && "\(error)".contains("server.tick"))
    }

    @Test(arguments: ["30", 30, 30.0, "30s", "30000ms", "0.5m"] as [ConfigValue])
    func timeoutIsReadFromAStringOrANumber(_ value: ConfigValue) throws {
        #expect(try read("session.timeout", value).sessionTimeout == .seconds(30))
        #expect(try read("request.timeout", value).requestTimeout == .seconds(30))
        #expect(try read("connect.timeout", value).connectTimeout == .seconds(30))
    }

    @Test(
        arguments: [
            ("session.timeout", true), ("request.timeout", ConfigValue(.intArray([30]), isSecret: false)),
            ("connect.timeout", ConfigValue(.double(.nan), isSecret: false)), ("user", 4711), ("password", 4711),
            ("tls.enabled", 4711), ("tls.enabled", 0.5), ("tls.ca", true), ("tls.keyPassword", 4711), ("tls", true),
            ("sasl.mechanism", true), ("sasl.password", 4711), ("ephemeral.limit", "2 MB"), ("ephemeral.limit", 0.5),
            ("waiting.limit", "many"),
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

    /// Reads variables that are given without the prefix `ZOOKEEPER_`.
    private func readSecurity(_ variables: [String: String]) throws -> ZooKeeperClient.Configuration {
        let provider = EnvironmentVariablesProvider(environmentVariables: variables)
        return try .init(servers: "zk1:2281", config: ConfigReader(provider: provider))
    }

    @Test func tlsIsEnabledByItsSwitchOrByAnyOtherSetting() throws {
        #expect(try readSecurity([:]).tls == nil)
        #expect(try readSecurity(["TLS_ENABLED": "false"]).tls == nil)
        #expect(try readSecurity(["TLS_ENABLED": "True"]).tls == TLS())
        #expect(try read("tls.enabled", true).tls == TLS())
        #expect(try readSecurity(["TLS_CA": "ca"]).tls == TLS(authorityFile: "ca"))
        #expect(try readSecurity(["TLS_CA": "ca", "TLS_CA_PASSWORD": "secret"]).tls?.authorityPassword == "secret")
        var expected = TLS(authorityFile: "ca", certificateFile: "cert", keyFile: "key", keyPassword: "secret")
        expected.verifiesHostName = false
        let all = try read([
            "ZOOKEEPER_SERVERS": "zk1", "ZOOKEEPER_TLS_CA": "ca", "ZOOKEEPER_TLS_CERT": "cert",
            "ZOOKEEPER_TLS_KEY": "key", "ZOOKEEPER_TLS_KEY_PASSWORD": "secret", "ZOOKEEPER_TLS_VERIFY_HOSTNAME": "no",
        ])
        #expect(all.tls == expected)
    }

    @Test func saslMechanismIsNamedOrImplied() throws {
        #expect(try readSecurity([:]).sasl == nil)
        var login = ["SASL_USER": "shop", "SASL_PASSWORD": "secret"]
        #expect(try readSecurity(login).sasl == .digestMD5(user: "shop", password: "secret"))
        login["SASL_MECHANISM"] = "DIGEST-MD5"
        #expect(try readSecurity(login).sasl == .digestMD5(user: "shop", password: "secret"))
        #expect(try readSecurity(["SASL_MECHANISM": "kerberos"]).sasl == .kerberos())
        #expect(try readSecurity(["SASL_SERVICE": "zk"]).sasl == .kerberos(service: "zk"))
        #expect(try readSecurity(["SASL_SERVER_PRINCIPAL": "zk/all"]).sasl == .kerberos(serverPrincipal: "zk/all"))
        #expect(try readSecurity(["SASL_CLIENT_PRINCIPAL": "job"]).sasl == .kerberos(clientPrincipal: "job"))
        let service = try readSecurity(["SASL_CLIENT_PRINCIPAL": "job", "SASL_SERVICE": "zk"]).sasl
        #expect(service?.description == "SASL Kerberos as job for the service zk")
        let fixed = try readSecurity(["SASL_CLIENT_PRINCIPAL": "job", "SASL_SERVER_PRINCIPAL": "zk/all"]).sasl
        #expect(fixed?.description == "SASL Kerberos as job for the server principal zk/all")
    }

    @Test(
        arguments: [
            (["TLS_ENABLED": "ture"], "tls.enabled"), (["TLS_ENABLED": ""], "tls.enabled"),
            (["TLS": "true"], "set tls.enabled"), (["TLS_CA": ""], "tls.ca is empty"),
            (["TLS_ENABLED": "false", "TLS_CA": "ca"], "tls.enabled is false"), (["TLS_KEY": "key"], "tls.cert"),
            (["TLS_KEY_PASSWORD": "secret"], "tls.cert"), (["TLS_VERIFY_HOSTNAME": "false"], "authority file"),
            (["TLS_CERT": "cert", "TLS_KEY": "-----BEGIN PRIVATE KEY-----secret"], "PEM text"),
            (["SASL": "shop:secret"], "set sasl.mechanism"), (["SASL_MECHANISM": "plain"], "'plain'"),
            (["SASL_MECHANISM": "digest-md5"], "sasl.user"), (["SASL_USER": "shop"], "sasl.password"),
            (["SASL_PASSWORD": "secret"], "sasl.user"), (["TLS_CA_PASSWORD": "secret"], "authority file"),
            (["SASL_SERVICE": "zk", "SASL_SERVER_PRINCIPAL": "zk/all"], "not both"),
            (["SASL_MECHANISM": "kerberos", "SASL_PASSWORD": "secret"], "remove sasl.user"),
            (["SASL_USER": "shop", "SASL_PASSWORD": "secret", "SASL_SERVICE": "zk"], "sasl.service"),
            (["SASL_USER": "shop", "SASL_PASSWORD": "secret", "SASL_CLIENT_PRINCIPAL": "job"], "sasl.clientPrincipal"),
            (["SASL_CLIENT_PRINCIPAL": ""], "sasl.clientPrincipal is empty"),
            (["SASL_CLIENT_PRINCIPAL": "job\0other"], "client principal must have"),
        ] as [([String: String], String)])
    func mistypedOrIncompleteSecuritySettingIsAnError(_ variables: [String: String], _ text: String) throws {
        let error = try #require(throws: ZooKeeperError.self) { try readSecurity(variables) }
        #expect(error.code == .invalidArgument && "\(error)".contains(text) && !"\(error)".contains("secret"))
    }

    @Test func sessionFileIsReadAndADelayWithoutItIsRejected() throws {
        func read(_ variables: [String: String]) throws -> SessionFile? {
            let config = ConfigReader(provider: EnvironmentVariablesProvider(environmentVariables: variables))
            return try ZooKeeperClient.Configuration(servers: "zk1", config: config)
                .sessionFile
        }
        #expect(
            try read(["SESSION_FILE": "/run/s", "SESSION_CLOSE_DELAY": "2s"])
                == SessionFile(path: "/run/s", closeDelay: .seconds(2)))
        #expect(throws: ZooKeeperError.self) { try read(["SESSION_CLOSE_DELAY": "2s"]) }
        #expect(throws: ZooKeeperError.self) { try read(["SESSION_FILE": ""]) }
    }

    @Test(arguments: ["TLS_CA", "TLS_CERT", "TLS_KEY"]) func pemTextIsHiddenFromTheAccessReporter(variable: String) {
        struct Reporter: AccessReporter {
            let events = Recorder<String>()
            func report(_ event: AccessEvent) { events.append("\(event.result)") }
        }
        let reporter = Reporter()
        let variables = ["TLS_CERT": "cert"].merging([variable: "-----BEGIN PRIVATE KEY-----EXAMPLEKEY"]) { $1 }
        let config = ConfigReader(
            provider: EnvironmentVariablesProvider(environmentVariables: variables), accessReporter: reporter)
        #expect(throws: ZooKeeperError.self) {
            try ZooKeeperClient.Configuration(servers: "zk1", config: config)
        }
        #expect(!reporter.events.all.isEmpty && !reporter.events.all.contains { $0.contains("EXAMPLEKEY") })
    }
}
#endif
