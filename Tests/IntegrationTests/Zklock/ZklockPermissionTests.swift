import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks

/// The subcommands that inspect locks, run by a user without read permission.
@Suite(.startsServers) struct ZklockPermissionTests {
    @Test(arguments: [
        ("ZKLOCK_AUTH=me:", "no password"),
        (#"ZOOKEEPER_SERVERS=$ZKLOCK_SERVERS ZKLOCK_SERVERS= ZOOKEEPER_USER=me ZOOKEEPER_PASSWORD="#, "is empty"),
        (#"ZOOKEEPER_SERVERS=$ZKLOCK_SERVERS ZKLOCK_SERVERS= ZOOKEEPER_USER='"me"' ZOOKEEPER_PASSWORD=x"#, "quote"),
    ])
    func emptyOrQuotedLoginIsAUsageError(variables: String, cause: String) async throws {
        try await SharedServer.withClient { client in
            let script = #"\#(variables) "$ZKLOCK" run /new -- echo held"#
            let result = try await Shell.run("sh", script, Zklock(client.configuration))
            #expect(result.status == 64 && result.output == "" && result.error.contains(cause), "\(result)")
        }
    }

    @Test func passwordInQuotesGetsAWarning() async throws {
        try await SharedServer.withClient { client in
            let variables =
                #"ZOOKEEPER_SERVERS=$ZKLOCK_SERVERS ZKLOCK_SERVERS= ZOOKEEPER_USER=me ZOOKEEPER_PASSWORD='"sesame"'"#
            let result = try await Shell.run(
                "sh", #"\#(variables) "$ZKLOCK" run /x -- true"#, Zklock(client.configuration))
            #expect(
                result.status == 0 && result.error.contains("quotes") && !result.error.contains("sesame"), "\(result)")
        }
    }

    @Test func unreadableLockIsNeverReportedAsFree() async throws {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            var owner = configuration
            owner.credentials = [.digest(user: "me", password: "secret")]
            try await ZooKeeperClient.with(owner) { client in
                var options = DistributedLock.Options()
                options.acl = [.creator]
                let hidden = try await client.lock("/locks/private", options: options).acquire()
                for arguments in [["ls"], ["ls", "--json", "/locks"]] {
                    let ended = try await zklock.run(arguments)
                    #expect(ended.status == 125 && ended.output == "", "\(ended.error)")
                    #expect(ended.error.contains("no permission to read /locks/private"), "\(ended.error)")
                }
                for command in ["ls", "test", "wait", "watch", "revoke"] {
                    let ended = try await zklock.run([command, "/locks/private"])
                    #expect(ended.status == 125 && ended.error.contains("notAuthorized"), "\(command): \(ended.error)")
                }

                let open = try await client.lock("/locks/open").acquire()
                let partial = try await zklock.run(["ls"])
                #expect(partial.status == 0 && partial.output.contains("/locks/open"), "\(partial.error)")
                #expect(partial.error.contains("incomplete: no permission to read /locks/private"), "\(partial.error)")
                let complete = try await Shell.run("sh", "ZKLOCK_AUTH=me:secret \"$ZKLOCK\" ls", zklock)
                #expect(complete.output.contains("/locks/private") && complete.error == "", "\(complete.error)")
                await open.release()
                await hidden.release()
            }
        }
    }

    @Test(arguments: [false, true]) func privateRunRejectsAnOpenPath(isReplacedDuringTheWait: Bool) async throws {
        try await SharedServer.withRoot { configuration in
            var owner = configuration
            owner.credentials = [.digest(user: "me", password: "secret")]
            try await ZooKeeperClient.with(owner) { client in
                let lease = try await client.lock(
                    "/x", options: .init(acl: isReplacedDuringTheWait ? [.creator] : [.open])
                ).acquire()
                let script = #"ZKLOCK_AUTH=me:secret "$ZKLOCK" run --private /x -- echo held"#
                async let run = Shell.run("sh", script, Zklock(configuration))
                if isReplacedDuringTheWait {
                    // The waiter rejoins, as it does if a client without the ACL has created the path again.
                    let waiter = try await Zklock.queue(client) { $0.entries.count == 2 }.entries[1]
                    try await client.setACL([.open], of: "/x")
                    _ = try await client.break(waiter)
                }
                await lease.release()
                let ended = try await run
                #expect(ended.status == 125 && ended.output == "" && ended.error.contains("setAcl"), "\(ended)")
            }
        }
    }
}
