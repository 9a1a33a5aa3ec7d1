import FoundationEssentials
import Glibc
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// How long the lock is held, how the command is signalled, and what zklock logs while it waits.
@Suite(.startsIdleServers) struct ZklockHoldTests {
    @Test(arguments: [("true", 0), ("exit 7", 7)] as [(String, Int32)])
    func holdForKeepsTheLockAfterTheCommandExits(command: String, status: Int32) async throws {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            let ended = try await zklock.run(["run", "--hold-for", "2s", "/x", "--", "sh", "-c", command])
            #expect(ended.status == status, "\(ended.error)")
            #expect(ended.elapsed >= .seconds(2))
        }
    }

    /// This is what makes a job run only once per interval across all machines.
    @Test func tryFailsDuringHoldFor() async throws {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            let ended = try await zklock.run(
                ["run", "-v", "--hold-for", "5m", "/x", "--", "true"],
                onError: [
                    "holding the lock for another": { pid in
                        let other = try await zklock.runRetryingConnection(["run", "--try", "/x", "--", "echo", "no"])
                        #expect(other.status == 124 && other.output == "", "\(other.error)")
                        kill(pid, SIGTERM)
                    }
                ])
            #expect(ended.status == 0, "\(ended.error)")
        }
    }

    @Test(arguments: [(SIGTERM, 7), (SIGINT, 130)] as [(Int32, Int32)])
    func signalEndsHoldForAndReleasesTheLock(signal: Int32, status: Int32) async throws {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            let ended = try await zklock.run(
                ["run", "-v", "--hold-for", "5m", "/x", "--", "sh", "-c", "exit 7"],
                onError: ["holding the lock for another": { pid in kill(pid, signal) }])
            #expect(ended.status == status, "\(ended.error)")
            #expect(ended.elapsed < .seconds(20))
            let left = try await ZooKeeperClient.with(configuration) { try await $0.children(NodePath("/x")) }
            #expect(left == [])
        }
    }

    /// A reader of the command's output sees EOF without waiting for the lock to be released.
    @Test func outputPipeClosesDuringHoldFor() async throws {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            let script = """
                "$ZKLOCK" run --hold-for 5m /x -- sh -c 'echo $PPID' | { read guardian; cat; echo over; }
                """
            try await withDirectory { directory in
                let run = Task { try await Shell.run("bash", script + " > \(directory)/out", zklock) }
                try await ZooKeeperClient.with(configuration) { client in
                    let holder = try #require(try await Zklock.queue(client) { $0.holder != nil }.holder)
                    let pid = try #require(holder.owner?.pid)
                    while (try? String(contentsOfFile: "\(directory)/out", encoding: .utf8)) != "over\n" {
                        try #require(StubbornCommand.isAlive(pid))
                        try await Task.sleep(for: .milliseconds(5))
                    }
                    #expect(try await client.queue(of: NodePath("/x")).holder == holder)
                    kill(pid, SIGTERM)
                }
                _ = try await run.value
            }
        }
    }

    @Test(arguments: [false, true])
    func lockIsHeldForBackgroundProcessesOnlyWithWaitForAll(waits: Bool) async throws {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            try await withDirectory { directory in
                let end = "\(directory)/end"
                // The background process exits when the directory is deleted, even if the test fails.
                let command =
                    "(setsid sh -c 'while [ -d \(directory) ] && ! [ -e \(end) ]; do sleep 0.02; done' > /dev/null 2>&1 &); echo ready; exit 5"
                let options = waits ? ["--wait-for-all"] : []
                let ended = try await zklock.run(["run"] + options + ["/x", "--", "sh", "-c", command]) { pid in
                    if waits {
                        let other = try await zklock.run(["run", "--timeout", "4s", "/x", "--", "echo", "no"])
                        #expect(other.status == 124, "\(other.error)")
                    } else {
                        let other = try await zklock.run(["run", "--timeout", "20s", "/x", "--", "echo", "yes"])
                        #expect(other.status == 0, "\(other.error)")
                    }
                    if waits {
                        #expect(StubbornCommand.isAlive(pid))
                    } else {
                        _ = try await StubbornCommand.waitForExit([pid])
                    }
                    #expect(FileManager.default.createFile(atPath: end, contents: Data()))
                }
                #expect(ended.status == 5, "\(ended.error)")
            }
        }
    }

    @Test func nestedRunThatWouldDeadlockIsRejected() async throws {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            for between in ["", "\"$ZKLOCK\" run /y -- "] {
                let nested = try await Shell.run(
                    "bash", "\"$ZKLOCK\" run /x -- \(between)\"$ZKLOCK\" run /x -- echo no", zklock)
                #expect(nested.status == 125 && nested.output == "", "\(nested.error)")
                #expect(nested.error.contains("ZKLOCK_NODES"), "\(nested.error)")
            }
            let others = """
                "$ZKLOCK" run /x -- "$ZKLOCK" run /y -- echo another
                "$ZKLOCK" run --shared /x -- "$ZKLOCK" run --shared /x -- echo shared
                # --try allows two seconds to connect, which may not be enough on a busy machine.
                for attempt in 1 2 3 4 5; do
                    "$ZKLOCK" run /x -- "$ZKLOCK" run --try /x -- echo no; status=$?; [ $status = 125 ] || break
                done; echo $status
                # The environment refers to a lock that was released, or that is on other servers.
                ZKLOCK_PATH=/x ZKLOCK_NODE=/x/_c_7f3c0a52-1111-2222-3333-444455556666-lock-0000000001 "$ZKLOCK" run /x -- echo later
                """
            let allowed = try await Shell.run("bash", others, zklock)
            #expect(allowed.output == "another\nshared\n124\nlater\n", "\(allowed.error)")
        }
    }

    /// The writer waits for the outer reader, so the inner reader would deadlock if it waited for the writer.
    @Test func nestedReaderBehindAWriterIsRejected() async throws {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            try await withDirectory { directory in
                try await ZooKeeperClient.with(configuration) { client in
                    let lock = try client.readWriteLock("/x").writeLock
                    let writer = Recorder<Task<Lease, any Error>>()
                    let script = """
                        echo ready; while ! [ -e '\(directory)/end' ]; do sleep 0.02; done
                        '\(zklock.path)' run --shared /x -- echo no
                        """
                    let outer = try await zklock.run(["run", "--shared", "/x", "--", "sh", "-c", script]) { _ in
                        writer.append(Task { try await lock.acquire() })
                        _ = try await Zklock.queue(client) { $0.entries.count == 2 }
                        #expect(FileManager.default.createFile(atPath: "\(directory)/end", contents: Data()))
                    }
                    #expect(outer.status == 125 && outer.output == "ready\n", "\(outer.error)")
                    #expect(outer.error.contains("ZKLOCK_NODES"), "\(outer.error)")
                    try await #require(writer.all.first).value.release()
                }
            }
        }
    }

    /// Readers do not send heartbeats while they wait, so little of the lease may be left when the lock is granted.
    @Test(.toleratesSchedulingDelay(upTo: .milliseconds(200)), arguments: [6.63, 7.63, 7.88, 8.13])
    func commandGrantedAfterALongWaitIsNotStopped(seconds: Double) async throws {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            try await ZooKeeperClient.with(configuration) { client in
                let lease = try await client.readWriteLock("/x").writeLock.acquire()
                async let reader = zklock.run(
                    ["run", "--shared", "--session-timeout", "10s", "/x", "--", "sh", "-c", "sleep 1; echo done"])
                _ = try await Zklock.queue(client) { $0.entries.count == 2 }
                try await Task.sleep(for: .seconds(seconds))
                await lease.release()
                let ended = try await reader
                #expect(ended.status == 0 && ended.output == "done\n", .timing("\(ended.error)"))
            }
        }
    }

    @Test(arguments: [("INT", "INT"), ("SIGUSR1", "USR1"), ("1", "HUP"), ("term", "TERM")])
    func customStopSignalIsSentOnRevocationAndLoss(name: String, trap: String) async throws {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            let script = "trap 'echo got \(trap); exit 3' \(trap); echo ready; while :; do sleep 0.02; done"
            let run = ["run", "--signal", name, "/x", "--", "bash", "-c", script]
            let revoked = try await zklock.run(run) { _ in _ = try await zklock.run(["revoke", "/x"]) }
            #expect(revoked.output == "ready\ngot \(trap)\n" && revoked.status == 3, "\(revoked.error)")
            let lost = try await zklock.run(run) { _ in
                try await ZooKeeperClient.with(configuration) { client in
                    try await client.delete(try #require(try await client.queue(of: NodePath("/x")).holder).node)
                }
            }
            #expect(lost.output == "ready\ngot \(trap)\n" && lost.status == 123, "\(lost.error)")
        }
    }

    @Test func waiterLogsTheHolderOnce() async throws {
        try await SharedServer.withRoot { configuration in
            let zklock = try Zklock(configuration)
            try await ZooKeeperClient.with(configuration) { client in
                var options = DistributedLock.Options()
                options.label = "the holder"
                let lease = try await client.lock("/x", options: options).acquire()
                let quiet = Task { try await zklock.run(["run", "-q", "/x", "--", "true"]) }
                _ = try await Zklock.queue(client) { $0.entries.count == 2 }
                let ended = try await zklock.run(
                    ["run", "/x", "--", "true"], onError: ["waiting for /x, held by": { _ in await lease.release() }])
                #expect(ended.status == 0)
                #expect(
                    ended.error.contains("(the holder)") && ended.error.split(separator: "\n").count == 1,
                    "\(ended.error)")
                #expect(try await quiet.value.error == "")
            }
        }
    }

    @Test func statusLineShowsConnectionLoss() async throws {
        try await TestServer.with { server in
            let configuration = ZooKeeperClient.Configuration.quiet(server.connectString)
            let zklock = try Zklock(configuration)
            try await PseudoTerminal.with(zklock) { terminal in
                try await ZooKeeperClient.with(configuration) { client in
                    let lease = try await client.lock("/x").acquire()
                    terminal.enter("\"$ZKLOCK\" run --session-timeout 4s /x -- echo ra\"\"n")
                    try await terminal.waitForOutput("1 ahead")
                    try server.pause()
                    try await terminal.waitForOutput("no connection to")
                    try server.resume()
                    try await terminal.waitForOutput(
                        "ahead, held by", times: terminal.text.nextOccurrenceCount("ahead, held by"))
                    await lease.release()
                    try await terminal.waitForOutput("ran")
                }
            }
        }
    }

    @Test func changeInsideARunOnTheSamePathIsRejected() async throws {
        try await SharedServer.withRoot { configuration in
            let script = """
                "$ZKLOCK" change --stripes 2 /x
                "$ZKLOCK" run /x -- "$ZKLOCK" change --stripes 3 /x; echo $?
                "$ZKLOCK" run /other -- "$ZKLOCK" change --stripes 3 /x; echo $?
                # The count already matches, so the change does not wait.
                "$ZKLOCK" run /x -- "$ZKLOCK" change --stripes 3 /x; echo $?
                "$ZKLOCK" run --permits 2 /y -- "$ZKLOCK" change --permits 2 /y; echo $?
                "$ZKLOCK" run --permits 2 /y -- "$ZKLOCK" change --permits 3 /y; echo $?
                """
            let ended = try await Shell.run("bash", script, Zklock(configuration))
            #expect(ended.output == "125\n0\n0\n0\n125\n" && ended.error.contains("ZKLOCK_NODES"), "\(ended.error)")
        }
    }

    @Test func nestedRunIsRejectedUntilThePermitCountIsRaisedFromOne() async throws {
        try await SharedServer.withRoot { configuration in
            let run = "\"$ZKLOCK\" run --timeout 30s --permits 3 --replacing 1 /x --"
            let script = """
                \(run) \(run) echo no; echo $?
                "$ZKLOCK" change --permits 3 /x
                \(run) \(run) echo yes
                """
            let ended = try await Shell.run("bash", script, Zklock(configuration))
            #expect(ended.output == "125\nyes\n" && ended.error.contains("ZKLOCK_NODES"), "\(ended.error)")
        }
    }
}

extension String {
    /// Returns the number of occurrences of `text` plus one, which is the count to wait for to see the next one.
    fileprivate func nextOccurrenceCount(_ text: String) -> Int {
        split(separator: text, omittingEmptySubsequences: false).count
    }
}
