import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// Tests the identities that `MemoryEnsemble` derives from a client's SASL and TLS settings.
@Suite(.lightweight) struct MemoryLoginTests {
    private static func configuration(_ sasl: SASL? = nil, tls: TLS? = nil) -> ZooKeeperClient.Configuration {
        var configuration = MemoryEnsemble.testConfiguration
        configuration.sasl = sasl
        configuration.tls = tls
        return configuration
    }

    @Test(arguments: [ACL.creator, .sasl(user: "shop")]) func znodeIsPrivateToTheSASLUser(acl: ACL) async throws {
        let ensemble = MemoryEnsemble()
        let path = try NodePath("/private")
        try await ensemble.with(Self.configuration(.digestMD5(user: "shop", password: "sesame"))) { client in
            try await client.create(path, data: [1], acl: [acl])
            // The identity belongs to a connection, so each new one needs it too.
            try await ensemble.expireSession(of: client)
            #expect(try await client.get(path).data == [1])
            #expect(try await client.acl(of: path).acl == [.sasl(user: "shop")])
        }
        for other in [SASL.digestMD5(user: "billing", password: "sesame"), nil] {
            try await ensemble.with(Self.configuration(other)) { client in
                let error = await #expect(throws: ZooKeeperError.self) { try await client.get(path) }
                #expect(error?.code == .notAuthorized)
                #expect(error?.detail.contains("MemoryEnsemble") == false)
            }
        }
    }

    @Test func errorOfAClientWithoutALoginNamesNoLimit() async throws {
        try await MemoryEnsemble().with(Self.configuration()) { client in
            let error = await #expect(throws: ZooKeeperError.self) {
                try await client.create(NodePath("/a"), acl: [.creator])
            }
            #expect(error?.code == .invalidACL)
            #expect(error?.detail.contains("MemoryEnsemble") == false)
        }
    }

    @Test(
        arguments: [
            configuration(.kerberos(clientPrincipal: "shop@EXAMPLE.COM")),
            configuration(tls: TLS(certificateFile: "shop.pem", keyFile: "shop.key")),
        ], [ACL.creator, .sasl(user: "shop"), .x509(subject: "CN=shop")])
    func errorNamesTheLimitIfOnlyRealServersKnowTheIdentity(configuration: ZooKeeperClient.Configuration, acl: ACL)
        async throws
    {
        try await MemoryEnsemble().with(configuration) { client in
            let lock = try client.lock("/private", options: .init(acl: [acl]))
            let error = try #require(await #expect(throws: LockError.self) { try await lock.acquire() })
            #expect("\(error)".contains("MemoryEnsemble"))
            #expect("\(error)".contains(acl.scheme == "sasl" ? "the permission 'create' is missing" : "invalidACL"))
        }
    }
}
