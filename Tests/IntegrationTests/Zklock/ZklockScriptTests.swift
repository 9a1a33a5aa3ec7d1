import TestSupport
import Testing
import ZooKeeper

/// Commands that exist but cannot be run.
@Suite(.startsServers) struct ZklockScriptTests {
    /// Writes an executable file from a `printf` format, and runs it under a lock.
    private func run(_ format: String, _ zklock: Zklock, subcommand: String = "run") async throws -> Zklock.RunResult {
        try await withDirectory { directory in
            let script = """
                cd '\(directory)' && printf '\(format)' > job && chmod +x job && "$ZKLOCK" \(subcommand) /x -- ./job
                """
            return try await Shell.run("bash", script, zklock)
        }
    }

    @Test(
        arguments: [
            (#"#!/bin/sh\r\necho ran\r\n"#, 127, "CRLF"),
            (#"#!/usr/bin/env bash\r\necho ran\r\n"#, 127, "CRLF"),
            (#"#!/bin/sh -e\r\necho ran\r\n"#, 126, "CRLF"),
            (#"#! /no/such/shell -e\necho ran\n"#, 127, "interpreter /no/such/shell was not found"),
            (#"#!/usr/bin/env no-such-shell\necho ran\n"#, 127, "interpreter no-such-shell was not found"),
            (#"#!/etc/passwd\necho ran\n"#, 126, "interpreter /etc/passwd cannot be run"),
            (#"\377\376#\0!\0/\0"#, 126, "UTF-16"),
        ] as [(String, Int32, String)])
    func unusableScriptIsExplainedBeforeConnecting(format: String, status: Int32, cause: String) async throws {
        for subcommand in ["run", "elect"] {
            let ended = try await run(format, Zklock(.quiet("127.0.0.1:1")), subcommand: subcommand)
            #expect(ended.status == status && ended.output == "", "\(ended.error)")
            #expect(ended.error.contains("cannot run ./job: ") && ended.error.contains(cause), "\(ended.error)")
        }
    }

    @Test(arguments: [("/etc/passwd", "chmod +x"), ("/etc", "is a directory"), ("true\r", "CRLF")])
    func unusableFileIsExplained(command: String, cause: String) async throws {
        let ended = try await Zklock(.quiet("127.0.0.1:1")).run(["run", "/x", "--", command])
        #expect(ended.error.contains(cause), "\(ended.error)")
    }

    @Test func binaryOfUnknownFormatIsNotPassedToTheShell() async throws {
        try await SharedServer.withRoot { configuration in
            let ended = try await run(#"\177ELF\0\0\0\0\necho ran\n"#, Zklock(configuration))
            #expect(ended.status == 126 && ended.output == "", "\(ended.error)")
            #expect(ended.error.contains("a program for this machine"), "\(ended.error)")
        }
    }

    @Test func scriptWithUTF8ByteOrderMarkRuns() async throws {
        try await SharedServer.withRoot { configuration in
            let ended = try await run(#"\357\273\277#!/bin/sh\necho ran\n"#, Zklock(configuration))
            #expect(ended.status == 0 && ended.output == "ran\n", "\(ended.error)")
        }
    }

    @Test func interpreterThatAcceptsCRLFRuns() async throws {
        try await SharedServer.withRoot { configuration in
            let ended = try await run(#"#!/usr/bin/perl -w\r\nprint "ran";\r\n"#, Zklock(configuration))
            #expect(ended.status == 0 && ended.output == "ran", "\(ended.error)")
        }
    }

    @Test func unusableScriptDoesNotHideALaterOneInPath() async throws {
        try await SharedServer.withRoot { configuration in
            try await withDirectory { directory in
                let script = """
                    cd '\(directory)' && mkdir a b
                    printf '#!/no/such/shell\\n' > a/job; printf '#!/bin/sh\\necho ran\\n' > b/job; chmod +x a/job b/job
                    PATH=$PWD/a:$PWD/b:$PATH "$ZKLOCK" run /x -- job
                    """
                let ended = try await Shell.run("bash", script, Zklock(configuration))
                #expect(ended.output == "ran\n", "\(ended.error)")
            }
        }
    }
}
