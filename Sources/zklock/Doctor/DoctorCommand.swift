import ArgumentParser
import Glibc
import ToolArguments
import ZooKeeper
import ZooKeeperLocks

struct DoctorCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "doctor",
        abstract: "Check whether locks will work with these servers, and say what to do if not.",
        discussion: """
            This asks each server for its role, connects, measures round trips, and takes and releases a lock beneath \
            the path. The exit status is 125 if something is wrong; mere hints do not count. zklock is tested with \
            ZooKeeper \(ServerAnswer.testedVersions).

            A session timeout of less than four server ticks is an error, because two clients can then hold a lock at \
            the same time. The tick is read with the four-letter command conf. If a server does not allow that, the \
            tick is inferred from the shortest and longest session timeouts that it grants, or reported as unknown.

            Examples:
              zklock doctor
              zklock doctor --servers zk1:2181,zk2:2181,zk3:2181 /locks
            """)

    @OptionGroup var connection: ConnectionOptions

    @Argument(help: "The path for a test lock (default: /zklock-doctor).", transform: ConnectionOptions.path)
    var path: NodePath?

    func run() async throws {
        var findings = Findings()
        library(&findings)
        let check = await members(&findings)
        do {
            var configuration = try connection.configuration()
            configuration.connectTimeout = .seconds(5)
            let client = try await ZooKeeperClient.connect(configuration)
            await session(client, asked: configuration.sessionTimeout, check, &findings)
            await lock(client, &findings)
            await containers(client, &findings)
            await client.close()
        } catch let error as ZooKeeperError {
            findings.bad("no connection: \(error)", Remedy.text(for: error) ?? Remedy.noConnection)
        }
        guard findings.areGood else { throw ExitCode(ExitStatus.failed.rawValue) }
    }

    private func library(_ findings: inout Findings) {
        do throws(ZooKeeperError) {
            let client = try CClient.opened()
            if client.isThreaded {
                findings.odd(
                    "the C client in use is \(client.library), with two threads for each session",
                    "apt install libzookeeper-st2: the build without threads is faster, and is used if installed")
            } else {
                findings.good("the C client in use is \(client.library), without threads of its own")
            }
        } catch {
            findings.bad("no C client: \(error.detail)", "apt install libzookeeper-st2")
        }
    }

    private func members(_ findings: inout Findings) async -> TimeoutCheck {
        var leaders = 0
        var timings: [ServerTiming] = []
        let servers = ServerProbe.servers(in: connection.checkedServers)
        for server in servers {
            guard let text = await server.ask("srvr") else {
                findings.bad("\(server.name) does not answer", "is it running, is the port right, does it expect TLS?")
                continue
            }
            let answer = ServerAnswer(text)
            guard let mode = answer["Mode"] else {
                if text.contains("not currently serving") {
                    findings.odd("\(server.name) is running, but does not serve requests", Remedy.lostQuorum)
                } else {
                    findings.odd(
                        "\(server.name) responds, but does not report its role",
                        "allow the command in its configuration: 4lw.commands.whitelist=srvr")
                }
                continue
            }
            guard mode != "read-only" else {
                findings.bad("\(server.name) is read-only, so it cannot grant locks", Remedy.lostQuorum)
                continue
            }
            if mode == "leader" || mode == "standalone" { leaders += 1 }
            let version = answer.version.map { $0.map(String.init).joined(separator: ".") } ?? "?"
            findings.good("\(server.name) is \(mode), version \(version), \(answer["Connections"] ?? "?") connections")
            if let version = answer.version, ServerAnswer.mayLoseTransactions(version) {
                findings.odd(
                    "\(server.name) may lose a transaction when a follower catches up",
                    "update it to 3.8.5, 3.9.4 or later")
            } else if let version = answer.version, !ServerAnswer.isTested(version) {
                findings.odd(
                    "\(server.name) is newer than the versions that zklock was tested with",
                    "these are \(ServerAnswer.testedVersions): look for a newer zklock")
            }
            let settings = await server.ask("conf").map(ServerAnswer.init)
            timings.append(await ServerTiming(of: server, settings: settings, isObserver: mode == "observer"))
            if let limit = settings?["maxClientCnxns"] {
                let advice = "each zklock needs one while it runs or waits"
                findings.good(
                    "\(server.name) accepts \(limit == "0" ? "any number of" : limit) connections from one address: "
                        + "\(advice)"
                )
            }
        }
        let check = TimeoutCheck(servers: timings)
        for finding in check.findings { findings.add(finding) }
        if leaders == 0, servers.count > 1 { findings.odd("none of these leads", "name all members with --servers") }
        if leaders > 1 {
            findings.bad("\(leaders) of these servers lead", "they are not one ensemble: name the members of one")
        }
        return check
    }

    private func session(
        _ client: ZooKeeperClient, asked: Duration, _ check: TimeoutCheck, _ findings: inout Findings
    ) async {
        findings.good("connected to \(client.connectedServer ?? "?")")
        do throws(ZooKeeperError) {
            var reads: [Duration] = []
            var writes: [Duration] = []
            for _ in 0..<20 {
                reads.append(
                    try await Self.time { () async throws(ZooKeeperError) in _ = try await client.exists(.root) })
                writes.append(
                    try await Self.time { () async throws(ZooKeeperError) in
                        var transaction = Transaction()
                        transaction.check(.root)
                        try await client.commit(transaction)
                    })
            }
            let worst = writes.max() ?? .zero
            findings.good(
                "a read takes \(Self.median(reads).brief), a write \(Self.median(writes).brief), "
                    + "at worst \(worst.brief)"
            )
            findings.add(check.finding(granted: client.sessionTimeout, requested: asked, worstWrite: worst))
        } catch {
            findings.bad(
                "\(error)",
                Remedy.text(for: error) ?? "the connection is not good enough for locks, or a quorum is missing")
        }
    }

    private func lock(_ client: ZooKeeperClient, _ findings: inout Findings) async {
        let root = path ?? NodePath.doctor
        let lockPath = root.appending(unchecked: "doctor-\(getpid())")
        do {
            var options = DistributedLock.Options()
            options.label = "zklock doctor"
            let lock = try DistributedLock(lockPath, client: client, options: options)
            let start = ContinuousClock.now
            let lease = try await lock.acquire(timeout: .seconds(10))
            let taken = ContinuousClock.now - start
            await lease.release()
            findings.good(
                "a new lock at \(lockPath) is taken in \(taken.brief), "
                    + "including missing parents, with token \(lease.fencingToken)"
            )
            // These are containers. If they cannot be deleted, the servers remove them. If somebody needs them after
            // all, creating them again takes three requests.
            try? await client.delete(lockPath)
            if path == nil { try? await client.delete(root) }
        } catch {
            findings.bad("no lock at \(lockPath): \(error)", Remedy.text(for: error) ?? "see above")
        }
    }

    /// Warns of a path with very many children. The command `conf` does not tell how many idle containers a server
    /// removes in a minute, but the effect of too low a number shows here.
    private func containers(_ client: ZooKeeperClient, _ findings: inout Findings) async {
        let parent = path ?? .root
        guard let stat = try? await client.exists(parent) else { return }
        guard let advice = Self.adviceOnPaths(count: Int(stat.numChildren)) else {
            return findings.good("\(parent) has \(stat.numChildren) children")
        }
        findings.odd("\(parent) has \(stat.numChildren) children", advice)
    }

    /// The number of idle containers that a server removes in a minute.
    static let manyPaths = 10_000

    /// Returns `nil` if there is nothing to say.
    static func adviceOnPaths(count: Int) -> String? {
        guard count >= manyPaths else { return nil }
        return
            "if each order or request has a lock path of its own, use a StripedLock: "
            + "servers remove \(manyPaths) idle paths a minute, or as many as -Dznode.container.maxPerMinute allows"
    }

    private static func time(
        _ body: () async throws(ZooKeeperError) -> Void
    ) async throws(ZooKeeperError) -> Duration {
        let start = ContinuousClock.now
        do throws(ZooKeeperError) {
            try await body()
        } catch  where error.code == .notAuthorized {
            // The root need not be open to everybody: a refusal takes the same time.
        }
        return .now - start
    }

    private static func median(_ times: [Duration]) -> Duration {
        times.isEmpty ? .zero : times.sorted()[times.count / 2]
    }
}

extension NodePath {
    fileprivate static let doctor = NodePath.root.appending(unchecked: "zklock-doctor")
}
