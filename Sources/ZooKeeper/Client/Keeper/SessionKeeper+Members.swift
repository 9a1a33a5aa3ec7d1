import _ZooKeeperMutex
import Logging

/// Follows a dynamic reconfiguration of the ensemble.
extension SessionKeeper {
    /// Reads and watches the list of members, if the client follows it. The periodic refresh of the addresses calls
    /// this too, and so retries after a failure.
    func readMembers(in session: Session) {
        guard configuration.followsReconfiguration, let source = session.transport.network?.connectedTarget else {
            return
        }
        let path = Chroot(servers.chroot).configPath
        let watch = try? session.reserveWatch(on: path, by: .get) { [weak self, reference = session.reference] in
            if case .success = $0, let session = reference.session { self?.readMembers(in: session) }
        }
        let (previous, update) = directory.withLock { directory in
            defer { directory.memberWatch = watch.map { (session.reference, $0) } }
            return (directory.memberWatch, directory.appliedUpdate)
        }
        if let previous { previous.owner.session?.unsubscribe(from: previous.id) }
        session.submit(.get(path, watch: watch), deadline: .now + session.timeout) { [weak self] result in
            switch result {
            case .success(.data(let data, _)): self?.useMembers(in: data, from: source, unlessUpdatedAfter: update)
            case .failure(let failure) where failure.code.isServerResponse:
                self?.warnOnceOfMembers("reading it failed with \(failure.code); allow this client to read it")
            case .success, .failure: break
            }
        }
    }

    private func useMembers(in data: [UInt8], from source: ServerTarget, unlessUpdatedAfter update: UInt64) {
        let listed = servers.servers
        let isLocal = EnsembleMembers.isLoopback(HostResolver.split(source.address).host)
        let members = EnsembleMembers(listed: listed, usesTLS: configuration.tls != nil, isLocal: isLocal)
            .servers(in: data)
        guard !members.isEmpty else {
            // A standalone server has no configuration.
            if !data.isEmpty { warnOnceOfMembers("it lists no usable client address; add one to each server line") }
            return
        }
        let hasChanged = directory.withLock { directory in
            // An update may have moved the client to another ensemble.
            guard directory.appliedUpdate == update, Set(directory.book.servers) != Set(listed + members) else {
                return false
            }
            directory.book.replaceServers(with: listed + members)
            lookups.keepOnly(listed + members)
            return true
        }
        guard hasChanged else { return }
        logger.report(
            .info, "using the members in the ensemble's configuration",
            metadata: ["zookeeper.servers": "\(members.map(\.description).joined(separator: ","))"])
        lookUpServers()
    }

    private func warnOnceOfMembers(_ problem: String) {
        let hasWarned = directory.withLock { directory in
            defer { directory.hasWarnedOfMembers = true }
            return directory.hasWarnedOfMembers
        }
        if !hasWarned { logger.report(.warning, "cannot follow /zookeeper/config: \(problem)") }
    }
}
