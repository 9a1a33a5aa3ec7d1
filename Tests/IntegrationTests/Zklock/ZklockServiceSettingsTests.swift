import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// zklock in the container of a service, which has `ZOOKEEPER_` variables instead of `ZKLOCK_` ones.
@Suite(.startsServers) struct ZklockServiceSettingsTests {
    private static let service = """
        export ZOOKEEPER_SERVERS="$ZKLOCK_SERVERS" ZOOKEEPER_USER=shop ZOOKEEPER_PASSWORD=' secret'; unset ZKLOCK_SERVERS
        """

    @Test func serviceCredentialIsUsedOnlyWithTheServiceServers() async throws {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            var own = configuration
            own.credentials = [.digest(user: "shop", password: " secret")]
            try await ZooKeeperClient.with(own) { client in
                let lease = try await client.lock("/x", options: .init(label: "shop-1", acl: [.creator])).acquire()
                func run(_ command: String) async throws -> Zklock.RunResult {
                    try await Shell.run("sh", "\(Self.service); \(command)", zklock)
                }
                let listed = try await run(#""$ZKLOCK" ls --json /"#)
                #expect(listed.output.contains("shop-1") && listed.output.contains("holdingSinceMs"), "\(listed)")
                #expect(try await run(#""$ZKLOCK" run --private /y -- true"#).status == 0)
                let ignored = "unset ZOOKEEPER_PASSWORD; ZOOKEEPER_REQUEST_TIMEOUT=5s ZOOKEEPER_SESSION_TIMEOUT=10s"
                let overridden = try await run(#"\#(ignored) ZKLOCK_AUTH=a:b "$ZKLOCK" test --session-timeout 10s /z"#)
                #expect(overridden.status == 1, "\(overridden)")
                for command in [
                    #""$ZKLOCK" ls --servers "$ZOOKEEPER_SERVERS" /x"#, #"ZKLOCK_AUTH=other:x "$ZKLOCK" ls /x"#,
                    #"ZKLOCK_SERVERS="$ZOOKEEPER_SERVERS" ZOOKEEPER_SERVERS=: "$ZKLOCK" ls /x"#,
                ] {
                    let denied = try await run(command)
                    #expect(denied.status == 125 && !denied.output.contains("shop-1"), "\(command): \(denied)")
                }
                await lease.release()
            }
        }
    }

    @Test(arguments: [("", 125), ("--tick-time 500ms", 0), (#"--servers "$ZOOKEEPER_SERVERS""#, 0)])
    func doctorRejectsTheShortTickOfAServiceUnlessItIsOverridden(options: String, status: Int32) async throws {
        try await SharedServer.withRoot { configuration in
            let command = #"\#(Self.service); ZOOKEEPER_SERVER_TICK=0.1 "$ZKLOCK" doctor \#(options)"#
            let result = try await Shell.run("sh", command, Zklock(configuration))
            #expect(result.status == status, "\(result)")
            #expect(result.output.contains("BAD  configured tick") == (status != 0), "\(result)")
        }
    }

    @Test(arguments: [10, 9]) func runWarnsOnlyBelowTwoTicks(seconds: Int) async throws {
        try await SharedServer.withRoot { configuration in
            let options = ["--tick-time", "5s", "--session-timeout", "\(seconds)s"]
            let run = try await Zklock(configuration).run(["run"] + options + ["/x", "--", "true"])
            #expect(run.status == 0 && run.error.contains("less than two ticks") == (seconds < 10), "\(run)")
        }
    }

    @Test(arguments: [
        ("ZOOKEEPER_SERVER_TICK=500", "set it to 0.5"),
        ("ZOOKEEPER_TLS_ENABLED=maybe", "tls.enabled is not a Boolean"),
        ("ZOOKEEPER_SESSION_TIMEOUT=30000", "ZOOKEEPER_SESSION_TIMEOUT must be"),
        ("ZOOKEEPER_FOLLOW_RECONFIGURATION=maybe", "is neither true nor false"),
        ("ZOOKEEPER_TRANSPORT=tcp", "'tcp' is not a valid ZOOKEEPER_TRANSPORT"),
        ("ZOOKEEPER_SERVERS=user@host", "ZOOKEEPER_SERVERS: "),
    ])
    func invalidVariableIsAUsageError(variable: String, message: String) async throws {
        let zklock = try Zklock(.init(servers: "127.0.0.1:1"))
        let result = try await Shell.run("sh", #"\#(Self.service); \#(variable) "$ZKLOCK" ls"#, zklock)
        #expect(result.status == 64 && result.error.contains(message) && !result.error.contains("secret"), "\(result)")
    }
}
