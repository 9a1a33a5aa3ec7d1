import ArgumentParser
import Glibc
import ZooKeeper
import ZooKeeperLocks
import _ZooKeeperProcessControl
import _ZooKeeperToolArguments

struct DoctorCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "doctor",
        abstract: "Check whether locks will work with the given servers, and suggest fixes.",
        discussion: """
            Queries each server for its role, opens a session, measures round-trip times, and acquires and releases a \
            test lock under the path. The exit status is 125 if any check fails; warnings do not affect it. zklock is \
            tested with ZooKeeper \(ServerResponse.testedVersions).

            A --tick-time below the servers' tick is an error, because two clients can then hold a lock at the same \
            time. So is a session timeout of less than two ticks, which servers do not grant by default. The tick is \
            read with the four-letter command conf. If a server does not allow that command, the tick is inferred \
            from the minimum and maximum session timeouts that it grants, or reported as unknown.

            It also estimates whether a holder would keep its lock if its server stalled or the leader went silent, \
            from the servers' syncLimit and the time that it takes to open a session. If client settings are enough, it \
            prints those first.

            It searches up to \(DeadlockCheck.maximumZnodes) znodes under the path, or under / if no path is given, and \
            warns about each deadlock, and each path that has used half of its sequence numbers. `zklock deadlocks` has \
            no such limit.

            With TLS, it also reports when the servers' and the client's certificates expire, and warns if less than \
            30 days remain. If the client authenticates, it prints the identities that the servers see, for use in ACLs.

            Examples:
              zklock doctor
              zklock doctor --servers zk1:2181,zk2:2181,zk3:2181 /locks
              zklock doctor --servers zk1:2281 --tls-ca ca.pem --sasl-file login
            """)

    @OptionGroup var connection: ConnectionOptions

    @Argument(help: "The path for a test lock (default: /zklock-doctor).", transform: ConnectionOptions.path)
    var path: NodePath?

    func run() async throws {
        // The test lock must be released even if the reader of the output has exited.
        SignalPipe.ignoreOutputSignals()
        var configuration = try connection.configuration(isQuiet: true)
        configuration.connectTimeout = .seconds(5)
        var findings = Findings()
        checkLibrary(&findings)
        checkVerifier(configuration.tls, &findings)
        let check = await checkMembers(tls: configuration.tls, &findings)
        if let tick = configuration.tickTime { findings.add(check.finding(configuredTick: tick)) }
        do {
            let client = try await ZooKeeperClient.connect(configuration)
            findings.ok("connected to \(client.connectedServer ?? "?")")
            if let advice = configuration.chrootWarning {
                findings.warning("the chroot contains part of the server list", advice)
            }
            checkSecurity(configuration, &findings)
            if let write = await checkSession(client, requested: configuration.sessionTimeout, check, &findings) {
                await checkFailover(client, configuration, check.servers, write: write, &findings)
            }
            await checkLock(client, &findings)
            await checkContainers(client, &findings)
            for finding in await PathAgeCheck.findings(under: path ?? .root, client) { findings.add(finding) }
            for finding in await DeadlockCheck.findings(under: path ?? .root, client, connection) {
                findings.add(finding)
            }
            await client.close()
        } catch {
            findings.failure("no connection: \(error)", Remedy.text(for: error) ?? Remedy.noConnection)
        }
        guard findings.passed else { throw ExitCode(ExitStatus.failed.rawValue) }
    }

    private func checkLibrary(_ findings: inout Findings) {
        do throws(ZooKeeperError) {
            guard try ZooKeeperClient.TransportKind.select(nil) == .cClient else {
                return findings.ok("the transport in use is SwiftNIO, which needs no C client")
            }
        } catch {
            return findings.failure("no transport: \(error.detail)", "unset ZOOKEEPER_TRANSPORT")
        }
        #if CTransport || !NIOTransport
        do throws(ZooKeeperError) {
            let client = try CClient.opened()
            if client.isThreaded {
                findings.warning(
                    "the C client in use is \(client.library), with two threads for each session",
                    "apt install libzookeeper-st2: the single-threaded build is faster, and is used if installed")
            } else {
                findings.ok("the C client in use is \(client.library), the single-threaded build")
            }
        } catch {
            findings.failure("no C client: \(error.detail)", "apt install libzookeeper-st2")
        }
        #endif
    }

    private func checkVerifier(_ tls: TLS?, _ findings: inout Findings) {
        // Other checks report a missing library.
        guard let tls, let name = try? ZooKeeperClient.TransportKind.select(nil).verifierName(for: tls) else { return }
        findings.ok("the certificate verifier in use is \(name)")
    }

    private func checkSecurity(_ configuration: ZooKeeperClient.Configuration, _ findings: inout Findings) {
        if let tls = configuration.tls { findings.ok("the connection uses \(tls)") }
        guard let sasl = configuration.sasl else { return }
        guard configuration.tls == nil else { return findings.ok("the connection uses \(sasl)") }
        findings.warning(
            "the connection uses \(sasl), but is not encrypted",
            "use the servers' secureClientPort with --tls, because SASL protects nothing after the login")
    }

    /// Returns a server's response to `srvr`, or reports why there is none.
    private func status(of server: ServerProbe, _ findings: inout Findings) async -> ServerQuery.Response? {
        do {
            let response = try await server.sendCommand("srvr")
            if !response.bytes.isEmpty { return response }
        } catch {
            if error.code != .connectionLost {
                findings.failure(
                    "cannot query \(server.name): \(error.detail)", Remedy.text(for: error) ?? "check --servers")
                return nil
            }
        }
        findings.failure(
            "\(server.name) does not respond",
            "check that it is running, that the port is correct, and that it "
                + (server.tls == nil ? "does not require TLS" : "accepts TLS with this client's certificate"))
        return nil
    }

    private func checkMembers(tls: TLS?, _ findings: inout Findings) async -> TimeoutCheck {
        var leaders = 0
        var versions: [(name: String, version: [Int])] = []
        var timings: [ServerTiming] = []
        var certificates = CertificateCheck()
        let servers = ServerProbe.servers(in: connection.connectString, tls: tls)
        for finding in await AddressCheck.findings(for: servers) { findings.add(finding) }
        for server in servers {
            guard let status = await status(of: server, &findings) else { continue }
            let expiries = certificates.findings(
                server: server.name, chain: status.serverCertificates, client: status.clientCertificate)
            for finding in expiries { findings.add(finding) }
            let text = status.text
            let response = ServerResponse(text)
            guard let mode = response["Mode"] else {
                if text.contains("not currently serving") {
                    findings.warning("\(server.name) is running, but does not serve requests", Remedy.lostQuorum)
                } else {
                    findings.warning(
                        "\(server.name) responds, but does not report its role",
                        "allow the srvr command in its configuration: 4lw.commands.whitelist=srvr")
                }
                continue
            }
            guard mode != "read-only" else {
                findings.failure("\(server.name) is read-only, so it cannot grant locks", Remedy.lostQuorum)
                continue
            }
            if mode == "leader" || mode == "standalone" { leaders += 1 }
            let version = response.version.map { $0.map(String.init).joined(separator: ".") } ?? "?"
            findings.ok(
                "\(server.name) is \(mode), version \(version), \(response["Connections"] ?? "?") connections")
            if let version = response.version, ServerResponse.mayLoseTransactions(version) {
                findings.warning(
                    "\(server.name) may lose a transaction when a follower catches up",
                    "update it to the latest 3.9 release; see \"Server versions\" in the manual")
            } else if let version = response.version, !ServerResponse.isSupported(version) {
                findings.warning(
                    "\(server.name) is newer than the versions that zklock supports",
                    "the newest of those is \(ServerResponse.newestSupportedLine): check for a newer zklock")
            }
            if let version = response.version { versions.append((server.name, version)) }
            let settings = try? await ServerResponse(server.sendCommand("conf").text)
            var timing = await ServerTiming(of: server, settings: settings, mode: mode)
            timing.znodeCount = response["Node count"].flatMap { Int32($0) } ?? 0
            timings.append(timing)
            if let limit = settings?["maxClientCnxns"] {
                let advice = "each running or waiting zklock needs one"
                findings.ok(
                    "\(server.name) accepts \(limit == "0" ? "any number of" : limit) connections from one address: "
                        + "\(advice)"
                )
            }
        }

        func names(where isAffected: ([Int]) -> Bool) -> [String] {
            versions.filter { isAffected($0.version) }.map(\.name)
        }
        let hidingServers = names(where: ServerResponse.mayHideChildren)
        if !hidingServers.isEmpty {
            findings.warning(
                "\(hidingServers.joined(separator: ", ")): after a restart or rejoin, a server bug can hide the holder of a recreated path",
                "use swift-zookeeper-locks 2.0.0 or later in all clients of a lock, or check fencing tokens; "
                    + "see \"Server versions\" in the manual")
        }
        let securityAdvice = "update to \(ServerResponse.recommendedVersions); see \"Server versions\" in the manual"
        let permissiveServers = names(where: ServerResponse.mayDeleteWithoutPermission)
        if !permissiveServers.isEmpty {
            findings.warning(
                "\(permissiveServers.joined(separator: ", ")): any client may be able to delete a stored result or an "
                    + "unused lock's path, whatever its ACL",
                securityAdvice)
        }
        let unpatchedServers = names(where: ServerResponse.mayAllowImpersonation)
        if !unpatchedServers.isEmpty {
            findings.warning(
                "\(unpatchedServers.joined(separator: ", ")): security fixes may be missing, including the one that "
                    + "keeps a SASL client from taking another identity (CVE-2026-100252)",
                securityAdvice)
        }
        let check = TimeoutCheck(servers: timings)
        for finding in check.findings { findings.add(finding) }
        if leaders == 0, servers.count > 1 {
            findings.warning("none of these servers is the leader", "list all members in --servers")
        }
        if leaders > 1 {
            findings.failure(
                "\(leaders) of these servers are leaders",
                "they belong to different ensembles: list the members of only one")
        }
        return check
    }

    /// Returns the median duration of a write, if it can be measured.
    private func checkSession(
        _ client: ZooKeeperClient, requested: Duration, _ check: TimeoutCheck, _ findings: inout Findings
    ) async -> Duration? {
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
            findings.ok(
                "median latency: read \(Self.median(reads).brief), write \(Self.median(writes).brief); "
                    + "slowest write \(worst.brief)"
            )
            findings.add(check.finding(granted: client.sessionTimeout, requested: requested, worstWrite: worst))
            return Self.median(writes)
        } catch {
            findings.failure(
                "\(error)",
                Remedy.text(for: error) ?? "the connection is too unreliable for locks, or the servers have no quorum")
            return nil
        }
    }

    private func checkFailover(
        _ client: ZooKeeperClient, _ configuration: ZooKeeperClient.Configuration, _ servers: [ServerTiming],
        write: Duration, _ findings: inout Findings
    ) async {
        guard let handshake = await FailoverCheck.measureHandshake(with: servers, configuration) else {
            return findings.add(FailoverCheck.unknown)
        }
        // Unless a timeout was specified, applications use the library's default instead of zklock's.
        let isSpecified = (connection.sessionTimeout ?? (try? connection.serviceSettings())?.sessionTimeout) != nil
        let usual = max(TimeoutCheck.libraryDefault, servers.first?.timeouts?.lowerBound ?? .zero)
        let granted = client.sessionTimeout
        let holders: [FailoverCheck.Holder] = [
            .init(name: "an application", sessionTimeout: isSpecified ? granted : min(usual, granted)),
            .init(name: "zklock run", sessionTimeout: granted, killAfter: CommandOptions.defaultKillAfter),
        ]
        let check = FailoverCheck(
            servers: servers, listedCount: ServerProbe.servers(in: connection.connectString).count, holders: holders,
            handshake: handshake, write: write, configuredTick: configuration.tickTime)
        for finding in check.findings { findings.add(finding) }
    }

    private func checkLock(_ client: ZooKeeperClient, _ findings: inout Findings) async {
        let root = path ?? NodePath.doctor
        let lockPath = root.appending(unchecked: "\(ChildName.doctorPrefix)\(getpid())")
        do {
            var options = DistributedLock.Options()
            options.label = "zklock doctor"
            let lock = try DistributedLock(lockPath, client: client, options: options)
            let start = ContinuousClock.now
            let lease = try await lock.acquire(timeout: .seconds(10))
            let taken = ContinuousClock.now - start
            for finding in await IdentityCheck.findings(under: lockPath, client) { findings.add(finding) }
            await lease.release()
            findings.ok(
                "acquired a new lock at \(lockPath) in \(taken.brief), "
                    + "including creating missing parents, with token \(lease.fencingToken)"
            )
            // These are container znodes, so the servers remove them if the deletes fail. If another client does need
            // them, recreating them takes three requests.
            await client.deleteIfUnused(lockPath)
            if path == nil { await client.deleteIfUnused(root) }
        } catch {
            findings.failure("cannot acquire a lock at \(lockPath): \(error)", Remedy.text(for: error) ?? "see above")
        }
    }

    /// Warns if the path has a very large number of children. `conf` does not report how many empty containers a server
    /// removes per minute, but a limit that is too low shows up as a backlog here.
    private func checkContainers(_ client: ZooKeeperClient, _ findings: inout Findings) async {
        let parent = path ?? .root
        guard let stat = try? await client.exists(parent) else { return }
        guard let advice = Self.adviceOnPaths(count: Int(stat.numChildren)) else {
            return findings.ok("\(parent) has \(stat.numChildren) children")
        }
        findings.warning("\(parent) has \(stat.numChildren) children", advice)
    }

    /// The number of empty containers that a server removes per minute by default.
    static let containersRemovedPerMinute = 10_000

    /// Returns advice for a path with `count` children, or `nil` if the count is not a concern.
    static func adviceOnPaths(count: Int) -> String? {
        guard count >= containersRemovedPerMinute else { return nil }
        return
            "if each order or request has its own lock path, use a KeyedLock or a StripedLock: "
            + "servers remove \(containersRemovedPerMinute) unused paths per minute, or as many as -Dznode.container.maxPerMinute allows"
    }

    private static func time(
        _ body: () async throws(ZooKeeperError) -> Void
    ) async throws(ZooKeeperError) -> Duration {
        let start = ContinuousClock.now
        do throws(ZooKeeperError) {
            try await body()
        } catch  where error.code == .notAuthorized {
            // The root's ACL may deny access. A denied request takes just as long, so it is still a valid sample.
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
