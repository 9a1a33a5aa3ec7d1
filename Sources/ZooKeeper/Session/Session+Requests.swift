import _ZooKeeperMutex

extension Session {
    /// Validates `request` and sends it.
    ///
    /// `handler` runs exactly once, on the event loop's thread or the timer thread. If the request cannot be submitted,
    /// it runs on the calling thread.
    ///
    /// Only a contender, which has reserved room, may create ephemeral znodes with this method. All other callers use
    /// ``submitCounted(_:ticket:deadline:owner:handler:)``.
    ///
    /// - Parameter owner: If it ends while the request is parked, the request is not sent. Pass `nil` for a watch.
    package func submit(
        _ request: Request,
        deadline: ContinuousClock.Instant,
        owner: (any RequestOwner)? = nil,
        handler: @escaping @Sendable (RequestResult) -> Void
    ) {
        let deadline = Uptime(deadline)
        if let error = request.validationError(prefixLength: prefixLength) {
            failSharedWatches(core.withLock { core in request.watch.map { core.watches.withdraw($0) } ?? [] })
            return handler(.failure(RequestFailure(error.code, detail: error.detail)))
        }
        let submission = core.withLock { core -> Submission in
            if case .ended(let code) = core.connectionStatus {
                return .rejected(RequestFailure(code, wasNeverSent: true))
            }
            let isSent = core.sendsRequests
            let details = RequestTable.Details(request, deadline: deadline, isSent: isSent)
            let id = core.requests.insert(RequestTable.Entry(completion: .handler(handler), details: details))
            return self.admit(request, id, owner, details, &core)
        }
        switch submission {
        case .sent(let id, let epoch): send(request, id, owner, epoch: epoch)
        case .parked: break
        case .rejected(let failure, _): handler(.failure(failure))
        }
    }

    /// Sends a request on the transport's current connection, even while other requests are parked.
    func submitWithoutParking(
        _ request: Request, within limit: Duration, handler: @escaping @Sendable (RequestResult) -> Void
    ) {
        let details = RequestTable.Details(request, deadline: .now + limit, isSent: true)
        let id = core.withLock { core in
            armSweep(details.deadline, &core)
            return core.requests.insert(RequestTable.Entry(completion: .handler(handler), details: details))
        }
        if let error = transport.submit(request, id) { complete(id, .failure(error), isEvent: false) }
    }

    /// Returns whether `request` is valid in this session, whose chroot adds to the size of a transaction.
    package func accepts(_ request: Request) -> Bool { request.validationError(prefixLength: prefixLength) == nil }

    /// Runs `body`, then sends the requests that it submitted as one batch. Use this when one event triggers several
    /// requests.
    package func batchRequests(_ body: () -> Void) {
        Outbox.open(body)
    }

    private enum Submission {
        /// The request is sent on the connection numbered `epoch`.
        case sent(RequestID, epoch: UInt64)
        case parked
        /// The request was rejected. `followers` are the subscribers that relied on it to set a shared watch.
        case rejected(RequestFailure, followers: [WatchTable.ResponseHandler] = [])
    }

    private func admit(
        _ request: Request, _ id: RequestID, _ owner: (any RequestOwner)?, _ details: RequestTable.Details,
        _ core: inout Core
    ) -> Submission {
        armSweep(details.deadline, &core)
        core.silence.expectResponse(at: details.start)
        if !core.mayFillWindow { reportPendingSize(&core) }
        if details.isSent { return .sent(id, epoch: core.epoch) }
        core.parked.append((id, request, owner))
        return .parked
    }

    /// Notifies the transport if the size of the pending requests has crossed its threshold. A decrease is checked only
    /// with each renewal of the lease, so that a busy session causes few system calls.
    func reportPendingSize(_ core: inout Core) {
        guard core.mayFillWindow != core.requests.mayFillWindow else { return }
        core.mayFillWindow.toggle()
        transport.network?.setMayFillWindow(core.mayFillWindow)
    }

    /// Sends `request`, which the caller must already have validated, and waits for the response.
    ///
    /// If the calling task is cancelled, this method immediately returns ``ZooKeeperError/Code/cancelled``. A request
    /// that was already sent may still be executed.
    package func perform(_ request: Request, deadline: ContinuousClock.Instant) async -> RequestResult {
        let id = core.withLock { $0.requests.reserve() }
        return await withTaskCancellationHandler {
            await withUnsafeContinuation { continuation in
                record(request, id, Uptime(deadline), continuation)
            }
        } onCancel: {
            cancel(id)
        }
    }

    private func record(
        _ request: Request,
        _ id: RequestID,
        _ deadline: Uptime,
        _ continuation: UnsafeContinuation<RequestResult, Never>
    ) {
        let submission = core.withLock { core -> Submission in
            let isSent = core.sendsRequests
            let entry = RequestTable.Entry(
                completion: .continuation(continuation), details: .init(request, deadline: deadline, isSent: isSent))
            guard core.requests.record(id, entry) else {
                // An earlier response may have counted the reserved slot as a pending request.
                if core.requests.count == 0 { core.recordResponse(at: entry.details.start) }
                return .rejected(
                    RequestFailure(.cancelled), followers: request.watch.map { core.watches.withdraw($0) } ?? [])
            }
            if case .ended(let code) = core.connectionStatus {
                _ = core.requests.cancel(id)
                return .rejected(RequestFailure(code, wasNeverSent: true))
            }
            return self.admit(request, id, nil, entry.details, &core)
        }
        switch submission {
        case .sent(let id, let epoch): send(request, id, nil, epoch: epoch)
        case .parked: break
        case .rejected(let failure, let followers):
            continuation.resume(returning: .failure(failure))
            failSharedWatches(followers)
        }
    }

    private func cancel(_ id: RequestID) {
        let (entry, followers) = core.withLock { core in
            let entry = core.requests.cancel(id)
            if let details = entry?.details, !details.isSent,
                core.requests.backlog.cancelParked(details.size, of: core.parked.count)
            {
                core.purgeParked()
            }
            return (entry, entry.map { cancelWatch($0.details, &core) } ?? [])
        }
        failSharedWatches(followers)
        guard let entry else { return }
        let mayBeExecuted = entry.details.isWrite && entry.details.isSent
        entry.completion(.failure(RequestFailure(.cancelled, outcomeIsUnknown: mayBeExecuted)))
    }

    /// Unsubscribes from the watch of a request that was cancelled or has timed out.
    ///
    /// - Returns: If the request was never sent, the handlers of the other subscribers that relied on it to set the
    ///   watch.
    private func cancelWatch(_ details: RequestTable.Details, _ core: inout Core) -> [WatchTable.ResponseHandler] {
        guard let watch = details.watch else { return [] }
        guard details.isSent else { return core.watches.withdraw(watch) }
        core.watches.unsubscribe(watch)
        return []
    }

    private func failSharedWatches(_ followers: [WatchTable.ResponseHandler]) {
        for handler in followers { handler(.failure(RequestFailure(.requestTimedOut, wasNeverSent: true))) }
    }

    /// Sends the parked requests in order, then marks the session as connected. Requests that are submitted in the
    /// meantime are queued behind the parked ones.
    ///
    /// - Returns: The connection's number, or `nil` if the session has ended or the connection was lost again.
    func markConnected(id: Int64, timeout: Duration, server: String?) -> UInt64? {
        while true {
            let (parked, epoch) = core.withLock { core -> ([Unsent], UInt64?) in
                if case .ended = core.connectionStatus { return ([], nil) }
                core.id = id
                core.timeout = timeout
                let parked = core.takeParked()
                guard parked.isEmpty else { return (parked, nil) }
                core.connectionStatus = .connected
                core.server = server
                core.epoch += 1
                core.recordResponse(at: .now)
                core.lease.connected(timeout: timeout)
                core.watches.connectionChanged()
                // The handshake extends the lease only once a quorum write has succeeded. If any znodes are being
                // monitored, a heartbeat is sent immediately for that purpose.
                core.lease.lastRequestTime = .now
                core.lease.lastHeartbeat = nil
                scheduleRenewal(&core)
                return ([], core.epoch)
            }
            if parked.isEmpty { return epoch }
            guard send(parked) else { return nil }
        }
    }

    /// Sends the requests that were parked because of the backlog, followed by any that are submitted meanwhile.
    @inline(never) private func resumeSending() {
        while case let parked = core.withLock({ $0.takeParked() }), !parked.isEmpty, send(parked) {}
    }

    /// Sends requests in order, and returns whether the transport is still usable. Call this only on the thread that
    /// delivers the transport's events.
    private func send(_ parked: [Unsent]) -> Bool {
        for (index, (id, request, owner)) in parked.enumerated() {
            if owner?.hasEnded == true {
                let entry = core.withLock { core in
                    _ = core.requests.removeAbandoned(id)
                    return core.requests.unmarkSent(id) ? core.requests.cancel(id) : nil
                }
                entry?.completion(.failure(.withdrawn))
                continue
            }
            if send(request, id, owner, epoch: nil) { continue }
            // The session has ended or the connection was lost; the corresponding event will arrive on this same
            // thread. Keep these requests, which may include credentials, ahead of any submitted since.
            let followers = core.withLock { core in
                let later = core.parked
                core.parked = []
                defer { core.parked += later }
                return parked[index...].flatMap { requeue($0, &core) }
            }
            failSharedWatches(followers)
            return false
        }
        return true
    }

    /// Passes a request to the transport and returns whether the transport is still usable. If the transport rejects
    /// the request because the session has ended or the connection is lost, the request stays pending until the
    /// transport reports that event.
    ///
    /// - Parameter epoch: The number of the connection that the request is intended for, or `nil` if the request was
    ///   parked. In that case, the caller must park a rejected request itself.
    @discardableResult
    private func send(_ request: Request, _ id: RequestID, _ owner: (any RequestOwner)?, epoch: UInt64?) -> Bool {
        var epoch = epoch
        while let error = transport.submit(request, id) {
            let isLost = error.code == .connectionLost && !error.mayBeExecuted
            guard isLost || error.code == .sessionExpired || error.code == .closed else {
                complete(id, .failure(error), isEvent: false)
                return true
            }
            let (hasEnded, nextEpoch, followers) = core.withLock {
                core -> (Bool, UInt64?, [WatchTable.ResponseHandler]) in
                if case .ended = core.connectionStatus { return (true, nil, []) }
                guard let epoch else { return (false, nil, []) }
                // If the next connection is already open, it has flushed the parked requests and would never send this
                // one, so retry on that connection instead of parking.
                if core.connectionStatus == .connected, core.epoch != epoch { return (false, core.epoch, []) }
                return (false, nil, requeue((id, request, owner), &core))
            }
            failSharedWatches(followers)
            if hasEnded { complete(id, .failure(error), isEvent: false) }
            guard let nextEpoch else { return false }
            epoch = nextEpoch
        }
        return true
    }

    /// Parks a request that was marked as sent but that the transport did not accept.
    ///
    /// - Returns: If the request's caller has stopped waiting in the meantime, the handlers of the other subscribers
    ///   that relied on the request to set its watch.
    private func requeue(_ unsent: Unsent, _ core: inout Core) -> [WatchTable.ResponseHandler] {
        if let watch = core.requests.removeAbandoned(unsent.id) { return core.watches.withdraw(watch) }
        if core.requests.unmarkSent(unsent.id) { core.parked.append(unsent) }
        return []
    }

    /// Handles a response from the transport.
    package func complete(_ id: RequestID, _ result: Result<Reply, TransportError>) {
        complete(id, result, isEvent: true)
    }

    /// - Parameter isEvent: Whether the transport is delivering the result, in order with its connection changes.
    private func complete(_ id: RequestID, _ result: Result<Reply, TransportError>, isEvent: Bool) {
        let failure: ZooKeeperError.Code? = if case .failure(let error) = result { error.code } else { nil }
        let now = Uptime.now
        var completion: RequestTable.Completion?
        var followers: [WatchTable.ResponseHandler] = []
        var (resumesSending, mayBeStale) = (false, false)
        defer { if resumesSending { resumeSending() } }
        let completed = core.withLock { core -> RequestTable.Details? in
            defer {
                resumesSending =
                    core.requests.backlog.parksRequests && isEvent && failure != .connectionLost
                    && core.connectionStatus == .connected && !core.lease.isReconnecting
                    && core.requests.backlog.beginResuming()
            }
            let removed = core.requests.remove(id, completion: &completion)
            if isEvent ? failure != .connectionLost : core.requests.count == 0 { core.recordResponse(at: now) }
            guard let details = removed else { return nil }
            mayBeStale = core.freshness.recordResult(of: details, failure: failure)
            if let watch = details.watch {
                followers = core.watches.recordResponse(watch, failure: failure, isStale: mayBeStale)
            }
            if completion != nil, failure.map(\.isServerResponse) ?? true {
                core.lease.recordResponse(
                    from: details.start, to: now, isQuorumWrite: details.isWrite && failure == nil)
                if details.isWrite { core.writeLatency = now - details.start }
            }
            if core.silence.isCatchingUp(at: now), !core.lease.isStuck, !core.lease.isReconnecting {
                core.silence.endOutageIfCaughtUp(at: now, pending: core.requests.count)
            }
            return details
        }
        guard let details = completed else { return }
        metrics?.recordRequest(isWrite: details.isWrite, duration: now - details.start)
        if mayBeStale {
            completion?(.failure(.staleRead))
            for handler in followers { handler(.failure(.staleRead)) }
            return
        }
        switch result {
        case .success(let reply): completion?(.success(reply))
        case .failure(let error): completeFailedRequest(error, details, completion)
        }
        for handler in followers { handler(result.map { _ in }.mapError { RequestFailure($0.code) }) }
    }

    // MARK: Deadlines

    /// Schedules the timeout timer for `deadline`, unless it is already due by then. One timer per session is enough,
    /// because requests rarely time out and later requests almost always have later deadlines.
    func armSweep(_ deadline: Uptime, _ core: inout Core) {
        if let sweep = core.sweep {
            guard deadline < sweep.due else { return }
            TimerThread.shared.cancel(sweep.id)
        }
        let id = TimerThread.shared.schedule(at: deadline.instant) { [reference] in reference.session?.sweepOverdue() }
        core.sweep = (id, deadline)
    }

    private func sweepOverdue() {
        let (overdue, followers) = core.withLock { core in
            let start = Uptime.now
            core.sweep = nil
            let overdue = core.requests.removeOverdue(at: start)
            let followers = overdue.flatMap { cancelWatch($0.details, &core) }
            core.purgeParked()
            // A sweep scans every request. If thousands of requests time out in quick succession, sweeping once for
            // each would starve the session's other work, so pause between sweeps.
            let pause = min((.now - start) * 9, .milliseconds(100))
            if let next = core.requests.earliestDeadline { armSweep(max(next, .now + pause), &core) }
            return (overdue, followers)
        }
        failSharedWatches(followers)
        guard !overdue.isEmpty else { return }
        let error = TransportError(code: .requestTimedOut, mayBeExecuted: true, detail: timeoutDetail)
        for entry in overdue { entry.completion(.failure(entry.details.failure(error))) }
    }
}

extension Session.Core {
    fileprivate var sendsRequests: Bool {
        connectionStatus == .connected && !requests.backlog.parksRequests && !lease.isReconnecting
    }

    fileprivate mutating func recordResponse(at now: Uptime) {
        if case .connected = connectionStatus { silence.recordResponse(at: now, pending: requests.count) }
    }

    /// Removes the parked requests, and returns those whose callers are still waiting, marked as sent. Call this until
    /// it returns none.
    fileprivate mutating func takeParked() -> [Session.Unsent] {
        let waiting = parked.filter { requests.markSent($0.id) }
        parked = []
        if waiting.isEmpty { requests.backlog.finishResuming() }
        return waiting
    }

    /// Discards the parked requests whose callers have stopped waiting.
    fileprivate mutating func purgeParked() { parked.removeAll { [requests] in !requests.contains($0.id) } }
}

extension RequestTable.Details {
    init(_ request: Request, deadline: Uptime, isSent: Bool) {
        self.init(
            deadline: deadline, isWrite: request.isWrite, isSent: isSent, size: request.bufferedSize,
            watch: request.watch)
    }

    /// Converts a transport error to the failure that the request's caller receives.
    func failure(_ error: TransportError) -> RequestFailure {
        RequestFailure(
            error.code, outcomeIsUnknown: isWrite && isSent && error.mayBeExecuted, wasNeverSent: !isSent,
            failedOperation: error.failedOperation, detail: error.detail)
    }
}

extension Request {
    /// Whether the request is a read, and is therefore safe to retry.
    var isSafeToRetry: Bool {
        switch self {
        case .get, .exists, .children, .getACL, .sync: true
        case .create, .delete, .set, .setACL, .commit, .authenticate: false
        }
    }

    var isWrite: Bool {
        switch self {
        case .create, .delete, .set, .setACL, .commit: true
        case .get, .exists, .children, .getACL, .sync, .authenticate: false
        }
    }

    var watch: WatchID? {
        switch self {
        case .get(_, let watch), .exists(_, let watch), .children(_, let watch): watch
        case .create, .delete, .set, .getACL, .setACL, .sync, .authenticate, .commit: nil
        }
    }
}
