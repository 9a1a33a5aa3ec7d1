import _ZooKeeperMutex
import Logging

/// Opens the client's sessions.
extension SessionKeeper {
    /// Opens a session, and retries with exponential backoff if that fails. This method blocks, so call it on a
    /// dedicated thread.
    func open(retryAfter pause: Duration) {
        guard broadcast.state != .closed else { return }
        beginOutage()
        let opening = Promise<Session?>()
        let (servers, resolution) = directory.withLock { directory in
            // Earlier addresses may now belong to another ensemble, which would accept a new session.
            directory.book.forgetAddresses()
            directory.lastRefresh = .now
            return (self.servers, makeResolution(of: directory.book.servers))
        }
        do throws(ZooKeeperError) {
            core.withLock { $0.isResolving = makeTransport == nil }
            defer { core.withLock { $0.isResolving = false } }
            let transport = try makeSessionTransport(servers, resolution)
            let isWanted = core.withLock { core in
                core.isResolving = false
                guard broadcast.state != .closed else { return false }
                core.opening = opening
                return true
            }
            guard isWanted else { return transport.close() }
            let session = try Session(
                over: transport, chroot: servers.chroot, timeout: configuration.sessionTimeout,
                credentials: core.withLock { $0.credentialsToPresent }, lease: configuration.leaseSettings,
                ephemeralLimit: configuration.maximumEphemeralBytes, logger: logger, metrics: metrics,
                mayCreateChroot: mayCreateChroot,
                createChrootParents: { [weak self] in
                    guard let self else { return .chrootMissing }
                    return await createChrootParents(by: $0)
                },
                onRenewal: { [weak self] in self?.checkForStall() },
                observer: { [weak self] session, event in self?.sessionChanged(session, event) })
            core.withLock { $0.openError = nil }
            adopt(session)
            opening.resolve(session)
            applyMissedUpdate(session, openedWith: servers)
            refreshAddresses()
        } catch {
            opening.resolve(nil)
            guard broadcast.state != .closed else { return }
            handleOpenFailure(
                error, isTransient: error.code == .hostNotFound && resolution.isFailureTransient, retryAfter: pause)
        }
    }

    /// Returns the transport for a new session, as soon as one of the servers has an address.
    private func makeSessionTransport(_ servers: ConnectString, _ resolution: Resolution) throws(ZooKeeperError)
        -> any Transport
    {
        if let makeTransport { return makeTransport() }
        // Fail before resolving any names, so that a DNS error cannot hide the real cause.
        _ = try ZooKeeperClient.TransportKind.select(configuration.transport)
        resolution.run { broadcast.state != .closed && self.servers == servers }
        let targets = directory.withLock { directory in
            directory.book.record(resolution.results)
            return directory.book.targets(usesNames: usesHostNames)
        }
        guard !targets.isEmpty else { throw ZooKeeperError.currentDescriptorShortage() ?? hostNotFound(servers) }
        if logger.logLevel <= .debug, let tls = configuration.tls,
            let name = try? ZooKeeperClient.TransportKind.select(configuration.transport).verifierName(for: tls)
        {
            logger.report(.debug, "selected the certificate verifier", metadata: ["zookeeper.tls.verifier": "\(name)"])
        }
        return try makeNetworkTransport(to: targets)
    }

    /// Reports why a session could not be opened, and retries after `pause`.
    ///
    /// - Parameter isTransient: Whether `connect` should keep waiting, up to its timeout, instead of failing now.
    func handleOpenFailure(_ error: ZooKeeperError, isTransient: Bool = false, retryAfter pause: Duration) {
        logger.report(.error, "cannot open a session", metadata: ["zookeeper.error": "\(error)"])
        core.withLock { $0.openError = error }
        if !isTransient { failFirstConnection(error) }
        retry(after: pause)
    }

    func retry(after pause: Duration) {
        guard broadcast.state != .closed else { return }
        TimerThread.shared.schedule(at: .now + pause) { [weak self] in
            guard let self else { return }
            DetachedThread.start("zk-open") { self.open(retryAfter: min(pause * 2, .seconds(5))) }
        }
    }
}
