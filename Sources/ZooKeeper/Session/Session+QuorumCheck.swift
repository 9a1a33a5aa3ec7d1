import _ZooKeeperMutex

/// The write of a readiness check. It passes the parked requests, because their number says nothing about the quorum.
extension Session {
    fileprivate enum CheckRoute {
        case inOrder
        case asHeartbeat
        /// Only the next connection shows whether the parked requests exceed the limit.
        case undecided
    }

    /// Further concurrent checks are a burst themselves, and must not delay the holders' heartbeats.
    fileprivate static let maximumPassingChecks: Int = 1000

    /// Commits a transaction that only checks the chroot. If the session has a backlog, up to ``maximumPassingChecks``
    /// concurrent checks are sent as heartbeats, which pass the parked requests.
    func checkQuorum(by deadline: ContinuousClock.Instant) async -> RequestResult {
        while .now < deadline, !Task.isCancelled {
            let (route, epoch) = core.withLock { ($0.routeCheck(), $0.epoch) }
            if route == .inOrder { break }
            if route == .asHeartbeat, let result = await sendPassingCheck(by: deadline) { return result }
            // The connection was lost, or only the next one shows whether there is a backlog.
            await waitForConnection(after: epoch, until: deadline)
        }
        // This also reports a timeout, a cancellation or the end of the session.
        return await perform(.emptyWrite, deadline: .firm(at: deadline))
    }

    /// Waits for a connection later than number `epoch`, the deadline, the session's end or the task's cancellation.
    private func waitForConnection(after epoch: UInt64, until deadline: ContinuousClock.Instant) async {
        let finished = Promise<Void>()
        let (observer, status) = observe { event in
            switch event {
            case .connected, .ended: finished.resolve(())
            case .suspended, .shuttingDown: break
            }
        }
        defer { removeObserver(observer) }

        if case .ended = status { return }
        if self.epoch == epoch { await finished.value(until: deadline, isCancellable: true) }
    }

    /// Checks the chroot in a heartbeat, which passes the parked requests. Returns `nil` if the connection was lost.
    private func sendPassingCheck(by deadline: ContinuousClock.Instant) async -> RequestResult? {
        let outcome = Promise<RequestResult>()
        submitHeartbeat(checking: [.root], within: deadline - .now) { [self] result in
            // `routeCheck()` has counted this check towards the limit on those that pass concurrently.
            core.withLock { $0.passingCheckCount -= 1 }
            outcome.resolve(result)
        }
        let timer = TimerThread.shared.schedule(at: deadline) {
            outcome.resolve(.failure(RequestFailure(.requestTimedOut)))
        }
        defer { TimerThread.shared.cancel(timer) }

        let result = await outcome.valueUnlessCancelled() ?? .failure(RequestFailure(.cancelled))
        guard case .failure(let failure) = result else { return result }
        let hasLostConnection = failure.code == .connectionLost || failure.code.endsSession
        return hasLostConnection ? nil : result
    }
}

extension Session.Core {
    /// Decides how to send a check, and counts it if it passes the parked requests.
    fileprivate mutating func routeCheck() -> Session.CheckRoute {
        guard hasUsableConnection else { return parked.isEmpty ? .inOrder : .undecided }
        guard hasRequestBacklog, passingCheckCount < Session.maximumPassingChecks else { return .inOrder }
        passingCheckCount += 1
        return .asHeartbeat
    }
}
