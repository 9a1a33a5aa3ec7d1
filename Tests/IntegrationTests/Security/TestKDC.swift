import Glibc
import Subprocess
import TestSupport
import Testing

@testable import ZooKeeperTestKit

/// A Kerberos KDC on 127.0.0.1 for the realm `SHOP.TEST`, with the users `alice` and `bob`.
struct TestKDC {
    static let isInstalled = ["krb5kdc", "kdb5_util", "kadmin.local"].allSatisfy {
        access("/usr/sbin/\($0)", X_OK) == 0
    }

    /// The directory with `krb5.conf` and the keytabs.
    let directory: String

    /// The mode for a ZooKeeper server in this realm.
    var serverMode: TestServer.SASLMode {
        .kerberos(
            keytab: directory + "/zookeeper.keytab", principal: "zookeeper/localhost@SHOP.TEST",
            configurationFile: directory + "/krb5.conf")
    }

    /// Runs `body` with a KDC. As with a test server, the process and its files are removed even if the test is killed.
    static func with(_ body: (TestKDC) async throws -> Void) async throws {
        let (files, reservation) = (ServerFiles(environment: EnvironmentVariables.current()), try PortReservation.any())
        let (kdc, guardian) = (
            TestKDC(directory: files.directory), try await Guardian.start(directory: files.directory)
        )
        do {
            try kdc.writeConfiguration(named: "krb5.conf", port: reservation.port)
            let (process, _) = try await ServerProcess.launch(["sh", "-ec", script], files: files)
            try await waitUntil(within: .seconds(30)) {
                process.hasEnded || files.logTail().contains("commencing operation")
            }
            try #require(!process.hasEnded, "\(files.logTail())")
            try await body(kdc)
        } catch {
            await guardian.finish()
            throw error
        }
        await guardian.finish()
        withExtendedLifetime(reservation) {}
    }

    /// Makes this process use the realm. The variables are process-wide, so call this only in an exit test.
    ///
    /// - Parameter user: The user whose keytab and credential cache to use. An unknown user has neither.
    func logIn(as user: String, configuration: String = "krb5.conf") {
        setenv("KRB5_CONFIG", "\(directory)/\(configuration)", 1)
        setenv("KRB5_CLIENT_KTNAME", "\(directory)/\(user).keytab", 1)
        setenv("KRB5CCNAME", "FILE:\(directory)/\(user).\(configuration).cache", 1)
    }

    /// Replaces the tickets in the default credential cache.
    func kinit(_ user: String) async throws { try await shell("kinit -k -t \(user).keytab \(user)") }

    func kadmin(_ command: String) async throws {
        try await shell("KRB5_KDC_PROFILE=krb5.conf /usr/sbin/kadmin.local \(command)")
    }

    /// Runs a command in ``directory``.
    func shell(_ command: String) async throws {
        let script = "cd '\(directory)' && \(command)"
        let result = try await Subprocess.run(.name("sh"), arguments: ["-c", script], output: .discarded)
        try #require(result.terminationStatus.isSuccess, "\(command)")
    }

    /// Writes a configuration file for a KDC on the given TCP port.
    func writeConfiguration(named name: String, port: Int) throws {
        let text = """
            [libdefaults]
            default_realm = SHOP.TEST
            dns_lookup_kdc = false
            dns_lookup_realm = false
            dns_canonicalize_hostname = false
            qualify_shortname = ""
            rdns = false
            udp_preference_limit = 1
            [realms]
            SHOP.TEST = {
            kdc = 127.0.0.1:\(port)
            kdc_listen = 127.0.0.1:\(port)
            kdc_tcp_listen = 127.0.0.1:\(port)
            database_name = \(directory)/principals
            key_stash_file = \(directory)/stash
            }
            [logging]
            default = STDERR

            """
        try ServerFiles.write(text, to: "\(directory)/\(name)")
    }

    private static let script = """
        export PATH=/usr/sbin:$PATH KRB5_CONFIG="$PWD/krb5.conf" KRB5_KDC_PROFILE="$PWD/krb5.conf"
        kdb5_util create -s -P test-only
        for principal in zookeeper/localhost alice bob; do
            kadmin.local addprinc -randkey $principal
            kadmin.local ktadd -k "${principal%/*}.keytab" $principal
        done
        exec krb5kdc -n
        """
}
