import FoundationEssentials
import Testing
import ZooKeeper
import ZooKeeperLocks

/// How `zklock` parses its command line and environment variables.
@Suite(.startsServers) struct ZklockArgumentTests {
    @Test(arguments: ["bash", "dash"]) func tenThousandArgumentsAreParsedQuickly(shell: String) async throws {
        try await SharedServer.withRoot { configuration in
            // `ulimit -t` makes the kernel kill zklock after 4 seconds of CPU time.
            let script = """
                ulimit -t 4
                "$ZKLOCK" run /x -- sh -c 'echo $# "$1" "$2"' sh --help -- $(seq 9998)
                """
            let ended = try await Shell.run(shell, script, Zklock(configuration))
            #expect(ended.output == "10000 --help --\n", "\(ended.error)")
            #expect(ended.status == 0)
        }
    }

    @Test func usageErrorsAndHelpIgnoreTheTrailingCommand() async throws {
        let zklock = try Zklock(.quiet("127.0.0.1:1"))
        for (arguments, text) in [
            (["run", "x", "--", "true", "--help"], "'x' is not a valid"),
            (["run", "/x", "--"], "expected argument '-- <command> ...'"),
            (["elect", "--try", "/x", "--", "true"], "--try"), (["run", "--", "/x", "--", "true"], "path"),
            (["ls", "--servers", "zk1 2181"], "--servers: missing host"),
            (["ls", "--servers", "zk1/shop,zk2"], "--servers: missing port"),
        ] {
            let ended = try await zklock.run(arguments)
            #expect(ended.status == 64, "\(arguments)")
            #expect(ended.error.contains(text) && ended.output == "", "\(ended.error)")
        }
        let help = try await zklock.run(["run", "--help", "--", "true"])
        #expect(help.status == 0 && help.output.contains("USAGE: zklock run"))
        let version = try await zklock.run(["--version"])
        #expect(version.status == 0 && version.output.hasPrefix("zklock ") && version.output.contains("."))
    }

    @Test func serverListVariantsAreAccepted() async throws {
        try await SharedServer.withRoot { configuration in
            let (servers, root) = (configuration.servers.prefix { $0 != "/" }, configuration.servers.drop { $0 != "/" })
            for written in [
                "\(servers);\(servers)\(root)", " \(servers) , \(servers)\(root)\r\n", "zk://\(servers)\(root)",
                "zookeeper://\(servers)\(root)\n",
            ] {
                let ended = try await Zklock(.quiet(written)).run(["run", "/x", "--", "true"])
                #expect(ended.status == 0, "\(written): \(ended.error)")
            }
            let wrong = try await Zklock(.quiet("http://\(servers)")).run(["ls"])
            #expect(wrong.status == 64 && wrong.error.contains("ZKLOCK_SERVERS: remove the scheme"), "\(wrong.error)")
        }
    }

    @Test func authFileYieldsTheSameUserInEveryFormat() async throws {
        try await SharedServer.withRoot { configuration in
            try await withDirectory { directory in
                let zklock = try Zklock(configuration)
                let command = BlockingCommand(in: directory)
                func file(_ name: String, _ bytes: [UInt8]) -> String {
                    #expect(FileManager.default.createFile(atPath: "\(directory)/\(name)", contents: Data(bytes)))
                    return "\(directory)/\(name)"
                }
                let clean = file("clean", Array("me:secret\n".utf8))
                let saved = [
                    file("mark", Array("\u{FEFF}me:secret\r\n".utf8)),
                    file("utf16", "\u{FEFF}me:secret\r\n".utf16.flatMap { [UInt8($0 & 0xFF), UInt8($0 >> 8)] }),
                    file("spaces", Array("  me:secret \n".utf8)),
                    file("comment", Array("\n# nightly\nme:secret\n".utf8)),
                ]
                let codePage = file("code-page", Array("me:secr".utf8) + [0xE9, 0x74])
                let run = ["run", "--private", "--auth-file", clean, "/x", "--"] + command.arguments
                let ended = try await zklock.run(run) { _ in
                    for file in saved {
                        // Status 124 proves that this is the same user. Another user could not even see that the lock
                        // is held.
                        let sameUser = try await zklock.runRetryingConnection([
                            "run", "--try", "--auth-file", file, "/x", "--", "true",
                        ])
                        #expect(sameUser.status == 124, "\(file): \(sameUser.error)")
                    }
                    let unclear = try await zklock.run(["run", "--try", "--auth-file", codePage, "/x", "--", "true"])
                    #expect(unclear.status == 64 && unclear.error.contains("save it as UTF-8"), "\(unclear.error)")
                    command.finish()
                }
                #expect(ended.status == 0, "\(ended.error)")
            }
        }
    }

    @Test func unreachableServerIsLoggedOnce() async throws {
        let ended = try await Zklock(.quiet("127.0.0.1:1")).run(["run", "-v", "--timeout", "3s", "/x", "--", "true"])
        #expect(ended.status == 125)
        let refusals = ended.error.split(separator: "\n").filter { $0 == "zklock: 127.0.0.1:1: Connection refused" }
        #expect(refusals.count == 1, "\(ended.error)")
        #expect(!ended.error.contains("retcode"), "\(ended.error)")
    }

    @Test func privateRunCanReuseItsOwnPathButNotAnOpenOne() async throws {
        try await SharedServer.withClient { client in
            try await client.create("/open")
            let script = """
                export ZKLOCK_AUTH=me:secret
                for lock in /open /own /own; do "$ZKLOCK" run --private $lock -- echo ran; done
                """
            let ended = try await Shell.run("bash", script, Zklock(client.configuration))
            #expect(ended.output == "ran\nran\n")
            #expect(ended.error.contains("existing path /open") && !ended.error.contains("/own"), "\(ended.error)")
        }
    }

    @Test func killAfterReducedByTheNegotiatedTimeoutIsReported() async throws {
        try await SharedServer.withRoot { configuration in
            let ended = try await Zklock(configuration).run(["run", "--kill-after", "20s", "/x", "--", "true"])
            #expect(ended.status == 0 && ended.error.contains("--kill-after was reduced to 6"), "\(ended.error)")
        }
    }

    /// The empty credential file would end zklock before it connects to the default server.
    @Test(arguments: ["ZKLOCK_SERVERS", "ZOOKEEPER_SERVERS"])
    func emptyServerVariableIsAnError(variable: String) async throws {
        let script = #"unset ZKLOCK_SERVERS; \#(variable)= "$ZKLOCK" ls --auth-file /dev/null"#
        let result = try await Shell.run("sh", script, Zklock(.quiet("127.0.0.1:1")))
        #expect(
            result.status == 64 && result.error.contains("\(variable) is set but empty: give it a value"), "\(result)")
    }

    @Test func hostWithoutAPortGetsTheDefaultOne() async throws {
        let result = try await Zklock(.quiet("nosuch.invalid")).run(["ls"])
        #expect(result.status == 125 && result.error.contains("nosuch.invalid"), "\(result)")
    }

    @Test func listSaysThatAPathDoesNotExist() async throws {
        try await SharedServer.withRoot { configuration in
            for (path, exists) in [("/", true), ("/misspelt", false)] {
                let result = try await Zklock(configuration).run(["ls", path])
                #expect(result.status == 0 && result.error.contains("does not exist") != exists, "\(result)")
            }
        }
    }

    @Test(arguments: ["ZKLOCK_SERVERS", "ZKLOCK_AUTH_FILE", "ZKLOCK_SASL_FILE", "ZKLOCK_TLS_CA", "ZOOKEEPER_TRANSPORT"])
    func laterLinesOfAVariableAreNotQuoted(name: String) async throws {
        try await withZklock { zklock, _ in
            let variable = "\(name)=127.0.0.1:1\r\nZKLOCK_AUTH=shop:sesame\r\n"
            let ended = try await zklock.run(["run", "/x", "--", "env", variable, zklock.path, "ls"])
            #expect(ended.status == 64 && ended.error.contains("CRLF") && !ended.error.contains("sesame"), "\(ended)")
        }
    }
}
