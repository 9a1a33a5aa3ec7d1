import _ZooKeeperMutex

/// Tests other servers and leaves a stalled one, as the ``FailoverPolicy`` decides. All decisions are made on the timer
/// thread.
final class EarlyFailover: Sendable {
    private struct State {
        var policy = FailoverPolicy(jitter: .random(in: 0..<1))
        var timer: TimerThread.ID?
        var temporary: Session?
        var share: SharedTemporarySession?
        /// Identifies the current temporary session. It is also the number of temporary sessions that have been closed.
        var temporaryNumber = 0
        /// The server of the previous temporary session.
        var lastTested: ServerTarget?
    }

    private let client: any ClientStatus
    private let directory: ServerDirectory
    private let factory: SessionFactory
    private let state = Locked(State())

    init(_ client: any ClientStatus, _ directory: ServerDirectory, _ factory: SessionFactory) {
        self.client = client
        self.directory = directory
        self.factory = factory
    }

    var closedTemporaryCount: Int { state.withLock { $0.temporaryNumber } }

    /// Moves the session away from a stalled server, as the ``FailoverPolicy`` decides. Call this on the timer thread.
    ///
    /// The whole ensemble may be paused instead, so a temporary session must first commit transactions
    /// while the session's own connection stays silent.
    func checkForStall() {
        guard client.configuration.failsOverEarly else { return }
        while true {
            let session = client.currentSession
            // A transport without addresses has no other server to move to.
            let silence = session?.transport.network == nil ? nil : session?.silence
            let (action, temporary, number) = state.withLock {
                ($0.policy.nextAction(at: .now, during: silence), $0.temporary, $0.temporaryNumber)
            }
            switch action {
            case .openTemporary(let limit, let isRetry):
                // A retry follows a temporary session that has failed during the same silence, whose server may have stalled too.
                let suspect = isRetry ? state.withLock { $0.lastTested } : nil
                DetachedThread.start("zk-probe") { [self] in openTemporary(number, limit: limit, avoiding: suspect) }
            case .commitOnTemporary: if let temporary { commit(on: temporary, number) }
            case .move:
                guard let target = temporary?.transport.network?.connectedTarget else { continue }
                session?.transport.network?.failOver(to: target)
            case .closeTemporary:
                let tested = temporary?.transport.network?.connectedTarget
                let closed = state.withLock { state in
                    state.lastTested = tested
                    // Later results of the closed temporary session no longer match this number, and are ignored.
                    state.temporaryNumber += 1
                    state.temporary = nil
                    directory.setTemporary(nil, for: .failover)
                    return state.share.take()
                }
                closed?.leave()
            case .wait(let due): return scheduleStallCheck(at: due)
            }
        }
    }

    private func scheduleStallCheck(at due: Uptime?) {
        let timer = due.map { TimerThread.shared.schedule(at: $0.instant) { [weak self] in self?.checkForStall() } }
        let previous = state.withLock { exchange(&$0.timer, with: timer) }
        if let previous { TimerThread.shared.cancel(previous) }
    }

    /// Opens a temporary session or joins that of another client, and reports its connection to the policy. This call can block.
    ///
    /// It tries the session's own address last. That may be a load balancer, or only one connection may have stalled.
    ///
    /// - Parameters:
    ///   - number: Identifies this temporary session, so that its results are ignored once the policy has closed it.
    ///   - limit: How long each server should have to respond. It is halved if there is only one address, and the
    ///     result is kept within the bounds of ``ConnectionPolicy/baseLimit``.
    ///   - suspect: The server of a temporary session that has failed during the same silence, which is tried last.
    private func openTemporary(_ number: Int, limit: Duration, avoiding suspect: ServerTarget?) {
        let network = client.currentSession?.transport.network
        let known = network?.targets ?? []
        let targets = known.filter { $0 != suspect } + known.filter { $0 == suspect }
        // Behind a load balancer, it can take several attempts to reach another server.
        let attemptLimit = targets.count == 1 ? limit / 2 : limit
        let configuration = client.configuration
        let key = SharedTemporarySession.Key(
            stalled: network?.connectedTarget, suspect: suspect, targets: Set(targets),
            sessionTimeout: configuration.sessionTimeout, transport: configuration.transport, tls: configuration.tls,
            sasl: configuration.sasl, credentials: client.credentials)
        let joined = SharedTemporarySession.join(key) {
            factory.openTemporary(to: targets, urgentLimit: attemptLimit) { _, _ in }
        }
        guard let (share, temporary) = joined else {
            return record(forTemporary: number) { $0.recordTemporaryFailure() }
        }
        let isWanted = state.withLock { state in
            // The policy may have closed this temporary session while it was being opened.
            guard state.temporaryNumber == number else { return false }
            state.temporary = temporary
            state.share = share
            directory.setTemporary(temporary, for: .failover)
            return true
        }
        guard isWanted else { return share.leave() }
        // Only the first connection counts as a success. Any other event means that the temporary session has lost it or has ended.
        let (_, status) = temporary.observe { [weak self] event in
            self?.record(forTemporary: number) {
                event == .connected(epoch: 1) ? $0.recordConnection() : $0.recordTemporaryFailure()
            }
        }
        // The temporary session may have connected or failed before the observer was added.
        if status != .connecting {
            record(forTemporary: number) { status == .connected ? $0.recordConnection() : $0.recordTemporaryFailure() }
        }
        directory.refreshAddresses()
    }

    /// A follower can open a local session and respond to reads without a quorum, so only a transaction is evidence. The
    /// leader commits it even if its check fails.
    private func commit(on temporary: Session, _ number: Int) {
        temporary.submit(.emptyWrite, deadline: .firm(after: temporary.timeout)) { [weak self] result in
            self?.record(forTemporary: number) {
                result.isResponse ? $0.recordCommit(at: .now) : $0.recordTemporaryFailure()
            }
        }
    }

    private func record(forTemporary number: Int, _ event: @escaping @Sendable (inout FailoverPolicy) -> Void) {
        TimerThread.shared.schedule(at: .now) { [self] in
            state.withLock { if $0.temporaryNumber == number { event(&$0.policy) } }
            checkForStall()
        }
    }
}
