import Testing

@testable import ZooKeeperTestKit

@Suite struct ServerSecurityTests {
    @Test(arguments: [
        (TestServer.SASLMode.digestMD5(users: [:]), "no users"),
        (.digestMD5(users: ["a b": "x"]), "not a valid SASL user name"),
        (.digestMD5(users: ["alice": ""]), "empty password"),
        (.kerberos(keytab: "/", principal: "zookeeper@SHOP.TEST", configurationFile: "/"), "service/localhost"),
        (.kerberos(keytab: "/no/keytab", principal: "zookeeper/localhost", configurationFile: "/"), "/no/keytab"),
    ])
    func `Invalid SASL settings are rejected with the reason`(mode: TestServer.SASLMode, reason: String) {
        var configuration = TestServer.Configuration()
        configuration.sasl = mode
        let error = #expect(throws: TestKitError.self) { try configuration.validate() }
        #expect(error?.code == .invalidConfiguration)
        #expect(error?.message.contains(reason) == true)
    }

    @Test func `A password cannot end its quoted string in the JAAS file`() {
        let security = ServerSecurity(sasl: .digestMD5(users: ["alice": "a\"b\\\n"]))
        #expect(security.loginConfiguration?.contains(#"user_alice="a\"b\\\n";"#) == true)
    }

    @Test func `An authority reports invalid requests and a missing directory`() async throws {
        let directory = ServerFiles(environment: EnvironmentVariables.current()).directory
        let missing = await #expect(throws: TestKitError.self) { try await TestCertificateAuthority(in: directory) }
        #expect(missing?.code == .directoryUnusable)

        let guardian = try await Guardian.start(directory: directory)
        let authority = try await TestCertificateAuthority(in: directory)
        let requests: [() async throws -> TestCertificateAuthority.Certificate] = [
            { try await authority.issueClientCertificate(subject: "alice") },
            { try await authority.issueClientCertificate(validFor: .seconds(Int64.min)) },
            { try await authority.issueClientCertificate(keyPassword: "a\nb") },
            { try await authority.issueServerCertificate(names: []) },
            { try await authority.issueServerCertificate(names: ["a,b"]) },
        ]
        for request in requests {
            let error = await #expect(throws: TestKitError.self) { try await request() }
            #expect(error?.code == .invalidConfiguration)
        }
        await guardian.finish()
    }
}
