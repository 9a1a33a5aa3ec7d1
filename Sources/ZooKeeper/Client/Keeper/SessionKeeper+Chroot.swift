import _ZooKeeperMutex
import Logging

/// Recreates the parent znodes of the chroot if they are missing, for example because the servers lost their data or
/// the client moved to another ensemble. The chroot itself can be created in the client's own session.
extension SessionKeeper {
    /// Whether the client may create its chroot, which it must not do if the path is evidently a mistake.
    var mayCreateChroot: Bool { servers.misplacedChroot == nil }

    private var chrootMissing: RequestFailure { RequestFailure(.chrootMissing, detail: servers.missingChrootDetail) }

    /// Creates the parent znodes of the chroot with an open ACL. Concurrent calls share one attempt, which continues
    /// even if one of them times out or is cancelled.
    ///
    /// - Returns: `nil` if the parents exist, or the failure otherwise. The failure is `chrootMissing` if the client has
    ///   never found its chroot, because the path may then be wrong.
    func createChrootParents(by deadline: ContinuousClock.Instant) async -> RequestFailure? {
        guard mayCreateChroot else { return chrootMissing }
        let attempt = core.withLock { core -> Task<RequestFailure?, Never>? in
            guard core.hasFoundChroot, makeTransport == nil, broadcast.state != .closed else { return nil }
            if core.chrootParentCreation == nil {
                core.chrootParentCreation = Task.detached { [self] in
                    let failure = await createParentsWithNewClient()
                    self.core.withLock { $0.chrootParentCreation = nil }
                    return failure
                }
            }
            return core.chrootParentCreation
        }
        guard let attempt else { return chrootMissing }
        let result = Promise<RequestFailure?>()
        let timer = TimerThread.shared.schedule(at: deadline) { result.resolve(RequestFailure(.requestTimedOut)) }
        defer { TimerThread.shared.cancel(timer) }
        Task.detached { result.resolve(await attempt.value) }
        return await result.valueUnlessCancelled() ?? RequestFailure(.cancelled)
    }

    private func createParentsWithNewClient() async -> RequestFailure? {
        var (parentServers, credentials) = core.withLock { ($0.servers, $0.credentials) }
        guard let parent = parentServers.chroot.parent, parent != .root else { return chrootMissing }
        parentServers.chroot = parent
        var configuration = configuration
        (configuration.servers, configuration.credentials) = (parentServers.description, credentials)
        do throws(ZooKeeperError) {
            try await ZooKeeperClient.createRoot(configuration)
        } catch {
            logger.report(
                .error, "cannot create the parent znodes of the chroot", metadata: ["zookeeper.error": "\(error)"])
            // Any other failure may be transient. Report it as a timeout, which callers retry.
            let isFinal = [.notAuthorized, .authenticationFailed, .noChildrenForEphemerals].contains(error.code)
            return isFinal ? chrootMissing : RequestFailure(.requestTimedOut)
        }
        logger.report(
            .warning, "parent znodes of the chroot were missing; recreated them with an open ACL",
            metadata: ["zookeeper.path": "\(parent)"])
        return nil
    }
}
