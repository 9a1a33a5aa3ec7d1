import Glibc
import TestSupport
import Testing

@testable import ZooKeeper

@Suite(.runsInOwnProcess, .enabled(if: TestKDC.isInstalled, "the KDC is not installed: run zk-config/setup --interop"))
struct SecureKerberosPrincipalTests {
    @Test func clientKeepsItsPrincipalWhenItsKeytabIsRewritten() async throws {
        try await TestKDC.with { kdc in
            await #expect(processExitsWith: .success) { [directory = kdc.directory as String] in
                let kdc = TestKDC(directory: directory)
                kdc.logIn(as: "alice")
                try await kdc.kadmin("ktadd -norandkey -k alice.keytab bob")
                let client = KerberosClient()
                #expect(try client.startSession().principal == "alice@SHOP.TEST")

                try await kdc.kadmin("ktadd -k alice.keytab alice")
                try await kdc.kadmin("ktremove -k alice.keytab alice old")
                #expect(try KerberosClient().startSession().principal == "bob@SHOP.TEST")
                #expect(try client.startSession().principal == "alice@SHOP.TEST")
                try client.startSession().discardTicket(for: KerberosClient.target)
                #expect(try client.startSession().principal == "alice@SHOP.TEST")

                try await kdc.kadmin("ktremove -k alice.keytab alice all")
                try client.startSession().discardTicket(for: KerberosClient.target)
                client.expectFailure(mentioning: "principal, alice@SHOP.TEST")
            }
        }
    }

    @Test func configuredPrincipalIsTheOnlyOneUsed() async throws {
        try await TestKDC.with { kdc in
            await #expect(processExitsWith: .success) { [directory = kdc.directory as String] in
                let kdc = TestKDC(directory: directory)
                kdc.logIn(as: "alice")
                KerberosClient(as: "bob").expectFailure(mentioning: "key for this client's principal, bob")
                try await kdc.kadmin("ktadd -norandkey -k alice.keytab bob")
                for name in ["bob", "bob@SHOP.TEST"] {
                    #expect(try KerberosClient(as: name).startSession().principal == "bob@SHOP.TEST")
                }
                KerberosClient(as: "bob@@").expectFailure(mentioning: "bob@@")

                unsetenv("KRB5_CLIENT_KTNAME")
                try await kdc.kinit("alice")
                KerberosClient(as: "bob").expectFailure(mentioning: "run kinit for this client's principal, bob")
                setenv("KRB5CCNAME", "DIR:\(directory)/caches", 1)
                for user in ["bob", "alice"] { try await kdc.kinit(user) }
                #expect(try KerberosClient(as: "bob").startSession().principal == "bob@SHOP.TEST")
            }
        }
    }

    @Test func keytabInKrb5ConfOverridesTheDefaultCacheIfItExists() async throws {
        try await TestKDC.with { kdc in
            await #expect(processExitsWith: .success) { [directory = kdc.directory as String] in
                let kdc = TestKDC(directory: directory)
                let (setting, keytab) = ("default_client_keytab_name = \(directory)/%{euid}.job", "\(geteuid()).job")
                try await kdc.shell("sed '1a \(setting)' krb5.conf >job.conf")
                kdc.logIn(as: "alice", configuration: "job.conf")
                unsetenv("KRB5_CLIENT_KTNAME")
                try await kdc.kinit("alice")
                #expect(try KerberosClient().startSession().principal == "alice@SHOP.TEST")

                let client = KerberosClient()
                try await kdc.shell("touch \(keytab)")
                client.expectFailure(mentioning: keytab)
                try await kdc.shell("cp bob.keytab \(keytab)")
                #expect(try client.startSession().principal == "bob@SHOP.TEST")

                for variable in ["", "\(directory)/alice.keytab"] {
                    setenv("KRB5_CLIENT_KTNAME", variable, 1)
                    #expect(try KerberosClient().startSession().principal == "alice@SHOP.TEST")
                }
            }
        }
    }

    @Test func copiedTicketsSurviveRepeatedUseAfterKdestroy() async throws {
        try await TestKDC.with { kdc in
            await #expect(processExitsWith: .success) { [directory = kdc.directory as String] in
                let kdc = TestKDC(directory: directory)
                kdc.logIn(as: "alice")
                unsetenv("KRB5_CLIENT_KTNAME")
                try await kdc.kinit("alice")
                for host in ["zk2", "zk3"] { try await kdc.kadmin("addprinc -randkey zookeeper/\(host)") }
                let client = KerberosClient()
                _ = try client.startSession()
                try await kdc.shell("kdestroy")
                // With MIT Kerberos 1.19, these would fail if a handshake saved the copy onto itself.
                for host in ["localhost", "zk2", "zk3", "localhost"] {
                    #expect(try client.startSession(host: host).principal == "alice@SHOP.TEST")
                }
            }
        }
    }
}

/// The SASL settings of one client, whose sessions obtain tickets without connecting to a ZooKeeper server.
private struct KerberosClient {
    static let target = KerberosTarget(.service("zookeeper"), host: "localhost")

    private var settings: SASL

    init(as principal: String? = nil) {
        settings = .kerberos(clientPrincipal: principal)
        settings.scope = SASLScope()
    }

    func startSession(host: String = "localhost") throws -> KerberosTickets {
        let authenticator = try SASLAuthenticator(settings)
        _ = try authenticator.makeExchange(host: host).start()
        guard case .kerberos(let login) = authenticator else { throw CancellationError() }
        return try #require(login.tickets)
    }

    func expectFailure(mentioning text: String, sourceLocation: SourceLocation = #_sourceLocation) {
        let failure = #expect(throws: ConnectionFailure.self, sourceLocation: sourceLocation) { try startSession() }
        #expect(failure?.explanation?.contains(text) == true, "\(failure as Any)", sourceLocation: sourceLocation)
    }
}
