import Glibc
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

@Suite(.runsInOwnProcess, .enabled(if: TestKDC.isInstalled, "the KDC is not installed: run zk-config/setup --interop"))
struct SecureKerberosTests {
    @Test func ticketAuthenticatesAndFailuresNameTheirCause() async throws {
        try await TestKDC.with { kdc in
            try await TestServer.with(Secure.server(tls: .serverOnly, sasl: kdc.serverMode)) { server in
                let (client, authority) = (server.clientConfiguration, try #require(server.authority))
                #expect(client.sasl == .kerberos())
                await #expect(processExitsWith: .success) {
                    [
                        directory = kdc.directory as String, servers = client.servers as String,
                        file = authority.certificateFile as String
                    ] in
                    let configuration = ZooKeeperClient.Configuration(servers: servers).patient
                        .with(tls: TLS(authorityFile: file)).with(sasl: .kerberos())
                    let kdc = TestKDC(directory: directory)
                    try await SecureKerberosTests.expectIdentities(kdc, configuration)
                    await SecureKerberosTests.expectMissingTicketFails(kdc, configuration)
                    try await SecureKerberosTests.expectSilentKDCDelaysOnlyItsSession(kdc, configuration)
                }
            }
        }
    }

    private static func expectIdentities(_ kdc: TestKDC, _ configuration: ZooKeeperClient.Configuration) async throws {
        let path = try NodePath("/for-alice")
        kdc.logIn(as: "bob")
        try await Secure.expectLockRoundTrip(configuration)
        try await ZooKeeperClient.with(configuration) { bob in
            _ = try await bob.create(path, acl: [.sasl(user: "alice")])
            await expect(.notAuthorized) { try await bob.get(path) }
        }
        kdc.logIn(as: "alice")
        _ = try await ZooKeeperClient.with(configuration) { try await $0.get(path) }
    }

    private static func expectMissingTicketFails(_ kdc: TestKDC, _ configuration: ZooKeeperClient.Configuration) async {
        kdc.logIn(as: "alice")
        await Secure.expectFailure(
            configuration.with(sasl: .kerberos(service: "unknown")), .authenticationFailed,
            mentioning: "server's principal")
        kdc.logIn(as: "unknown")
        await Secure.expectFailure(configuration, .authenticationFailed, mentioning: "cannot obtain a Kerberos ticket")
    }

    private static func expectSilentKDCDelaysOnlyItsSession(
        _ kdc: TestKDC, _ configuration: ZooKeeperClient.Configuration
    ) async throws {
        kdc.logIn(as: "alice")
        try await ZooKeeperClient.with(configuration) { established in
            // The kernel accepts connections on this socket, but nothing reads from them.
            let reservation = try PortReservation.any()
            let listener = try #require(reservation.listen(backlog: 16))
            defer { close(listener) }
            try kdc.writeConfiguration(named: "silent.conf", port: reservation.port)
            kdc.logIn(as: "alice", configuration: "silent.conf")

            var impatient = configuration
            impatient.connectTimeout = .seconds(4)
            let attempt = Task { [impatient] in try await ZooKeeperClient.connect(impatient) }
            try await Secure.eventually {
                var entry = pollfd(fd: listener, events: Int16(POLLIN), revents: 0)
                return poll(&entry, 1, 0) > 0
            }
            try await within(.seconds(3)) { try await established.lock("/lock").withLock { _ in } }
            let error = await #expect(throws: ZooKeeperError.self) { try await attempt.value }
            #expect(error?.description.contains("KDC has not responded") == true, "\(error as Any)")

            // The abandoned handshake is still blocked, because the Kerberos library waits more than ten seconds.
            kdc.logIn(as: "alice")
            try await within(.seconds(4)) { try await Secure.expectLockRoundTrip(configuration) }
        }
    }
}
