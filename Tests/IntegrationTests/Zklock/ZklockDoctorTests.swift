import Glibc
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit

/// `zklock doctor`, and the warnings of other subcommands, on servers with unsuitable settings.
@Suite(.startsServers) struct ZklockDoctorTests {
    /// Runs `zklock doctor` through a relay that rejects `conf`, as a stock server does. The server itself has to allow
    /// that command, because the test kit uses it.
    private func doctorWithoutConf(_ server: TestServer, _ options: String = "") async throws -> Zklock.RunResult {
        let relay = #"""
            my $listener = IO::Socket::INET->new(LocalAddr => "127.0.0.1", Listen => 16) or die $!;
            if (my $pid = fork // die $!) {
                system @ARGV, "--servers", "127.0.0.1:" . $listener->sockport;
                kill KILL => $pid;
                exit $? >> 8;
            }
            while (my $client = $listener->accept) {
                next if fork;
                sysread $client, my $bytes, 65536;
                if ($bytes eq "conf") { print $client "conf is not executed because it is not in the whitelist.\n"; exit }
                my $server = IO::Socket::INET->new($ENV{ZKLOCK_SERVERS}) or die $!;
                syswrite $server, $bytes;
                while (my ($source) = IO::Select->new($client, $server)->can_read) {
                    sysread $source, $bytes, 65536 or exit;
                    syswrite $source == $client ? $server : $client, $bytes;
                }
            }
            """#
        return try await Shell.run(
            "sh", "perl -MIO::Socket::INET -MIO::Select -e '\(relay)' \"$ZKLOCK\" doctor \(options)",
            Zklock(.quiet(server.connectString)))
    }

    @Test func tickIsUnknownWithoutConfIfALimitIsConfigured() async throws {
        let ended = try await doctorWithoutConf(SharedServer.server.value, "/doctor-without-conf")
        #expect(ended.status == 0 && ended.output.contains("is unknown; it grants 1.0 s to 30.0 s"), "\(ended.output)")
        #expect(ended.output.contains("ok   session timeout 15.0 s"), "\(ended.output)")
    }

    @Test func twoTicksOfAStockServerAreAccepted() async throws {
        var configuration = TestServer.Configuration()
        configuration.tickTime = .seconds(3)
        try await TestServer.with(configuration) { server in
            let zklock = try Zklock(.quiet(server.connectString))
            let reported = try await zklock.run(["doctor", "--session-timeout", "6s"])
            let inferred = try await doctorWithoutConf(server, "--session-timeout 6s")
            #expect(inferred.output.contains("tick is 3.0 s, assuming"), "\(inferred.output) \(inferred.error)")
            for ended in [reported, inferred] {
                #expect(ended.status == 0, "\(ended.output)")
                #expect(ended.output.contains("hmm  session timeout 6.0 s: too short for"), "\(ended.output)")
            }
            // The sessions that probe the limits are closed.
            #expect(try await server.fourLetterWord("mntr").contains("zk_global_sessions\t0\n"))
            let usual = try await zklock.run(["doctor"])
            #expect(usual.status == 0 && usual.output.contains("session timeout 15.0 s"), "\(usual.output)")

            for subcommand in ["run", "elect"] {
                let raised = try await zklock.run([subcommand, "--session-timeout", "5s", "/x", "--", "true"])
                #expect(!raised.error.contains("ticks"), "\(raised.error)")
            }
        }
    }

    @Test func requiredAuthenticationIsReported() async throws {
        var configuration = TestServer.Configuration()
        configuration.jvmOptions = ["-Dzookeeper.enforce.auth.enabled=true", "-Dzookeeper.enforce.auth.schemes=digest"]
        try await TestServer.with(configuration) { server in
            let zklock = try Zklock(.quiet(server.connectString))
            let ended = try await zklock.run(["doctor"])
            #expect(ended.status == 125 && ended.output.contains("ZKLOCK_AUTH"), "\(ended.output)")
            for arguments in [["ls"], ["run", "/x", "--", "true"]] {
                let other = try await zklock.run(arguments)
                #expect(other.status == 125 && other.error.contains("authenticationFailed"), "\(other.error)")
            }
            let authenticated = try await Shell.run("sh", "ZKLOCK_AUTH=me:secret \"$ZKLOCK\" doctor", zklock)
            #expect(authenticated.status == 0, "\(authenticated.output)")
        }
    }

    @Test func minimumTimeoutOfTwoHoursIsReported() async throws {
        var configuration = TestServer.Configuration()
        configuration.additionalSettings = ["minSessionTimeout": "7200000", "maxSessionTimeout": "7200000"]
        try await TestServer.with(configuration) { server in
            let ended = try await doctorWithoutConf(server)
            #expect(ended.status == 125 && ended.output.contains("minimum session timeout of 2 h"), "\(ended.output)")
            #expect(ended.output.contains("lower minSessionTimeout"), "\(ended.output)")
        }
    }

    @Test func localSessionsAndAReadOnlyMemberAreReported() async throws {
        var configuration = TestEnsemble.Configuration()
        configuration.member.jvmOptions = ["-Dreadonlymode.enabled=true"]
        configuration.member.additionalSettings = ["localSessionsEnabled": "true"]
        try await TestEnsemble.with(2, configuration: configuration) { ensemble in
            let local = try await Zklock(.quiet(ensemble.connectString)).run(["doctor"])
            #expect(local.status == 125, "\(local.output)")
            #expect(local.output.contains("→ set localSessionsUpgradingEnabled=true"), "\(local.output)")
            // The test kit's followers wait for ten ticks of 500 ms.
            #expect(local.output.contains("the followers replace it after 5.0 s"), "\(local.output)")
            #expect(local.output.contains("→ set syncLimit=3 on all members"), "\(local.output)")

            let member = try #require(try await ensemble.followers().first)
            try await ensemble.leader().kill()
            // Poll, because a server does not send a notification when its mode changes.
            try await within(.seconds(60)) {
                try await waitUntil(every: .milliseconds(50)) {
                    (try? await member.fourLetterWord("srvr"))?.contains("Mode: read-only") == true
                }
            }
            // Stop doctor early, because its remaining checks would only wait for a connection.
            let alone = try await Zklock(.quiet(member.connectString)).run(
                ["doctor"], onOutput: ["is read-only": { kill($0, SIGTERM) }])
            #expect(alone.output.contains("BAD  \(member.connectString) is read-only"), "\(alone.output)")
        }
    }
}
