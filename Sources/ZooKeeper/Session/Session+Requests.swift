import Locking

extension Session {
    /// Sends `request`. `handler` runs exactly once, on the event loop's thread or on the timer thread, or on this
    /// thread if the request cannot be made.
    ///
    /// The request is checked before it reaches the C client.
    package func submit(
        _ request: Request,
        deadline: ContinuousClock.Instant,
        handler: @escaping @Sendable (RequestResult) -> Void
    ) {
        let deadline = Uptime(deadline)
        if let flaw = request.flaw(prefixLength: prefixLength) {
            disappoint(core.withLock { core in request.watch.map { core.watches.withdraw($0) } ?? [] })
            return handler(.failure(RequestFailure(flaw.code, detail: flaw.detail)))
        }
        let entered = core.withLock { core -> Entered in
            if case .ended(let code) = core.link { return .refused(RequestFailure(code, wasNeverSent: true)) }
            let isSent = core.link == .connected
            let id = core.requests.insert(
                RequestTable.Entry(
                    completion: .handler(handler), details: .init(request, deadline: deadline, isSent: isSent)))
            return self.entered(request, id, deadline, isSent, &core)
        }
        switch entered {
        case .sent(let id, let epoch): hand(request, id, epoch: epoch)
        case .parked: break
        case .refused(let failure, _): handler(.failure(failure))
        }
    }

    /// Runs `body`, and then sends all of its requests together. Use this for requests that follow from one event.
    package func gather(_ body: () -> Void) {
        Outbox.open(body)
    }

    private enum Entered {
        /// The request goes out on the connection with the number `epoch`.
        case sent(RequestID, epoch: UInt64)
        case parked
        /// The `followers` relied on the watch that the request was to set.
        case refused(RequestFailure, followers: [WatchTable.Answer] = [])
    }

    private func entered(
        _ request: Request, _ id: RequestID, _ deadline: Uptime, _ isSent: Bool, _ core: inout Core
    ) -> Entered {
        armSweep(deadline, &core)
        if isSent { return .sent(id, epoch: core.epoch) }
        core.parked.append((id, request))
        return .parked
    }

    /// Sends `request`, which the caller has checked, and waits for the answer.
    ///
    /// A cancelled caller gets ``ZooKeeperError/Code/cancelled`` at once. If the request was sent, it may be executed
    /// all the same.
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
        let entered = core.withLock { core -> Entered in
            let isSent = core.link == .connected
            let entry = RequestTable.Entry(
                completion: .continuation(continuation), details: .init(request, deadline: deadline, isSent: isSent))
            guard core.requests.record(id, entry) else {
                return .refused(
                    RequestFailure(.cancelled), followers: request.watch.map { core.watches.withdraw($0) } ?? [])
            }
            if case .ended(let code) = core.link {
                _ = core.requests.cancel(id)
                return .refused(RequestFailure(code, wasNeverSent: true))
            }
            return self.entered(request, id, deadline, isSent, &core)
        }
        switch entered {
        case .sent(let id, let epoch): hand(request, id, epoch: epoch)
        case .parked: break
        case .refused(let failure, let followers):
            continuation.resume(returning: .failure(failure))
            disappoint(followers)
        }
    }

    private func cancel(_ id: RequestID) {
        let (entry, followers) = core.withLock { core in
            let entry = core.requests.cancel(id)
            return (entry, entry.map { lostInterest($0.details, &core) } ?? [])
        }
        disappoint(followers)
        guard let entry else { return }
        let mayBeExecuted = entry.details.isWrite && entry.details.isSent
        entry.completion(.failure(RequestFailure(.cancelled, outcomeIsUnknown: mayBeExecuted)))
    }

    /// - Returns: the handlers of those that relied on the watch of the request, if the request was not sent.
    private func lostInterest(_ details: RequestTable.Details, _ core: inout Core) -> [WatchTable.Answer] {
        guard let watch = details.watch else { return [] }
        guard details.isSent else { return core.watches.withdraw(watch) }
        core.watches.forget(watch)
        return []
    }

    private func disappoint(_ followers: [WatchTable.Answer]) {
        for answer in followers { answer(.failure(RequestFailure(.requestTimedOut, wasNeverSent: true))) }
    }

    /// Hands the requests that waited for the connection to the transport, in order. Requests that are submitted in the
    /// meantime wait behind them. After that, the link counts as connected.
    ///
    /// - Returns: the number of the connection, or `nil` if the session has ended.
    func openLink(id: Int64, timeout: Duration, server: String?) -> UInt64? {
        while true {
            let (parked, epoch) = core.withLock { core -> ([(id: RequestID, request: Request)], UInt64?) in
                if case .ended = core.link { return ([], nil) }
                core.id = id
                core.timeout = timeout
                let parked = core.parked.filter { core.requests.markSent($0.id) }
                core.parked = []
                guard parked.isEmpty else { return (parked, nil) }
                core.link = .connected
                core.server = server
                core.epoch += 1
                core.lease.connected(timeout: timeout)
                core.watches.connectionChanged()
                // The handshake extends the lease once there is a first proof, which is requested at once if there are
                // nodes to prove.
                core.lease.lastQuestion = .now
                core.lease.lastProof = nil
                armUpkeep(&core)
                return ([], core.epoch)
            }
            if parked.isEmpty { return epoch }
            for (index, (id, request)) in parked.enumerated() where !hand(request, id, epoch: nil) {
                // The session has ended or the connection is lost again. The event that says which will arrive on this
                // very thread. These requests, which may be credentials, stay ahead of those that have come since.
                let followers = core.withLock { core in
                    let later = core.parked
                    core.parked = []
                    defer { core.parked += later }
                    return parked[index...].flatMap { takeBack($0.request, $0.id, &core) }
                }
                disappoint(followers)
                return nil
            }
        }
    }

    /// Hands a request to the transport. Returns whether the transport can be used. A request that it does not take,
    /// because the session has ended or the connection is lost, waits until that is reported.
    ///
    /// - Parameter epoch: the number of the connection that the request is meant for, or `nil` if that one is still
    ///   being opened. The caller then has to park a request that is not taken.
    @discardableResult
    private func hand(_ request: Request, _ id: RequestID, epoch: UInt64?) -> Bool {
        var epoch = epoch
        while let refusal = carrier.submit(request, id) {
            let isLost = refusal.code == .connectionLost && !refusal.mayBeExecuted
            guard isLost || refusal.code == .sessionExpired || refusal.code == .closed else {
                complete(id, .failure(refusal))
                return true
            }
            let (isOver, nextEpoch, followers) = core.withLock { core -> (Bool, UInt64?, [WatchTable.Answer]) in
                if case .ended = core.link { return (true, nil, []) }
                guard let epoch else { return (false, nil, []) }
                // The next connection may be open already, and would not ask for what is parked from here on.
                if core.link == .connected, core.epoch != epoch { return (false, core.epoch, []) }
                return (false, nil, takeBack(request, id, &core))
            }
            disappoint(followers)
            if isOver { complete(id, .failure(refusal)) }
            guard let nextEpoch else { return false }
            epoch = nextEpoch
        }
        return true
    }

    /// Parks a request that counted as sent, but that the transport has not taken.
    ///
    /// - Returns: the handlers of those that relied on its watch, if its caller has given up in the meantime.
    private func takeBack(_ request: Request, _ id: RequestID, _ core: inout Core) -> [WatchTable.Answer] {
        if let watch = core.requests.removeAbandoned(id) { return core.watches.withdraw(watch) }
        if core.requests.unmarkSent(id) { core.parked.append((id, request)) }
        return []
    }

    /// Receives the answer to a request from the transport.
    package func complete(_ id: RequestID, _ result: Result<Reply, Refusal>) {
        let failure: ZooKeeperError.Code? = if case .failure(let refusal) = result { refusal.code } else { nil }
        let now = Uptime.now
        var completion: RequestTable.Completion?
        var followers: [WatchTable.Answer] = []
        let answered = core.withLock { core -> RequestTable.Details? in
            guard let details = core.requests.remove(id, completion: &completion) else { return nil }
            if let watch = details.watch { followers = core.watches.settle(watch, failure: failure) }
            if completion != nil, failure.map(\.isAnswer) ?? true {
                core.lease.answered(from: details.start, to: now, isProof: details.isWrite && failure == nil)
            }
            return details
        }
        guard let details = answered else { return }
        metrics?.answered(isWrite: details.isWrite, after: now - details.start)
        switch result {
        case .success(let reply): completion?(.success(reply))
        case .failure(let refusal): rejected(refusal, details, completion)
        }
        for answer in followers { answer(result.map { _ in }.mapError { RequestFailure($0.code) }) }
    }

    // MARK: Deadlines

    /// Sets the timer for the next deadline. Requests rarely reach their deadlines, and later requests nearly always
    /// have later ones. So one timer for the session, set when none is running, is enough.
    func armSweep(_ deadline: Uptime, _ core: inout Core) {
        if let sweep = core.sweep {
            guard deadline < sweep.due else { return }
            TimerThread.shared.cancel(sweep.id)
        }
        let id = TimerThread.shared.schedule(at: deadline.instant) { [weak self] in self?.sweepOverdue() }
        core.sweep = (id, deadline)
    }

    private func sweepOverdue() {
        let (overdue, followers) = core.withLock { core in
            let start = Uptime.now
            core.sweep = nil
            let overdue = core.requests.removeOverdue(at: start)
            let followers = overdue.flatMap { lostInterest($0.details, &core) }
            core.parked.removeAll { !core.requests.contains($0.id) }
            // A sweep looks at all requests. When thousands become overdue one after the other, a sweep for each would
            // keep the session from everything else.
            let pause = min((.now - start) * 9, .milliseconds(100))
            if let next = core.requests.earliestDeadline { armSweep(max(next, .now + pause), &core) }
            return (overdue, followers)
        }
        disappoint(followers)
        guard !overdue.isEmpty else { return }
        let refusal = Refusal(code: .requestTimedOut, mayBeExecuted: true, detail: timeoutDetail)
        for entry in overdue { entry.completion(.failure(entry.details.failure(refusal))) }
    }
}

extension RequestTable.Details {
    init(_ request: Request, deadline: Uptime, isSent: Bool) {
        self.init(deadline: deadline, isWrite: request.isWrite, isSent: isSent, watch: request.watch)
    }

    /// Returns the failure that the caller of the request gets for the refusal.
    func failure(_ refusal: Refusal) -> RequestFailure {
        RequestFailure(
            refusal.code, outcomeIsUnknown: isWrite && isSent && refusal.mayBeExecuted, wasNeverSent: !isSent,
            failedOperation: refusal.failedOperation, detail: refusal.detail)
    }
}

extension Request {
    /// Whether the request is a read, which can be repeated without harm.
    var mayRepeat: Bool {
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
