import Logging
import _ZooKeeperMutex

/// Reads and watches the members in an ensemble's dynamic configuration.
final class MemberWatch: Sendable {
    private struct State {
        var watch: (owner: SessionReference, id: WatchID)?
        var hasWarned = false
    }

    private let usesTLS: Bool
    private let logger: Logger
    private let state = Locked(State())

    init(usesTLS: Bool, logger: Logger) {
        self.usesTLS = usesTLS
        self.logger = logger
    }

    /// Calls `handler` if the configuration lists usable members, and `onChange` when it changes. The watch replaces that
    /// of the previous call.
    func read(
        in session: Session, listed: ConnectString, then handler: @escaping @Sendable ([ConnectString.Server]) -> Void,
        onChange: @escaping @Sendable (Session) -> Void
    ) {
        guard let source = session.transport.network?.connectedTarget else { return }
        let path = Chroot(listed.chroot).configPath
        let watch = try? session.reserveWatch(on: path, by: .get) { [reference = session.reference] in
            if case .success = $0, let session = reference.session { onChange(session) }
        }
        let previous = state.withLock { exchange(&$0.watch, with: watch.map { (session.reference, $0) }) }
        if let previous { previous.owner.session?.unsubscribe(from: previous.id) }
        session.submit(.get(path, watch: watch), deadline: .firm(after: session.timeout)) { [self] result in
            switch result {
            case .success(.data(let data, _)) where !data.isEmpty:
                let isLocal = EnsembleMembers.isLoopback(HostResolver.split(source.address).host)
                let members = EnsembleMembers(listed: listed.servers, usesTLS: usesTLS, isLocal: isLocal)
                    .servers(in: data)
                if members.isEmpty {
                    warnOnce("it lists no usable client address; add one to each server line")
                } else {
                    handler(members)
                }
            case .failure(let failure) where failure.code.isServerResponse:
                warnOnce("reading it failed with \(failure.code); allow this client to read it")
            // A standalone server has an empty configuration. A read without a response is repeated by the next
            // connection or refresh.
            case .success, .failure: break
            }
        }
    }

    private func warnOnce(_ problem: String) {
        let hadWarned = state.withLock { exchange(&$0.hasWarned, with: true) }
        if hadWarned { return }
        logger.report(.warning, "cannot follow /zookeeper/config: \(problem)")
    }
}
