import ZooKeeper

/// What is known about a wait that has timed out. It determines the cause, and from that the error.
struct Timeout {
    var path: NodePath
    /// The number of contenders ahead in the latest listing of the queue, or `nil` if the call never saw the queue.
    var ahead: Int?
    @Boxed var holder: Holder? = nil
    /// Whether the call found the lock held at some point.
    var wasBlocked = false
    var delay: AdmissionDelay?
    /// The call's timeout, if it has waited for that.
    var limit: AdmissionDemand.Timeout?

    /// Returns the error for a call that was prepared to wait for other contenders.
    func error(of client: ZooKeeperClient) -> LockError {
        let isResponding = !client.hasOutage(during: limit)
        var ahead = ahead
        var isBusy = wasBlocked && ahead != nil
        // A call that has waited behind other contenders or tasks of this client has also found the lock busy.
        if case .contenders(let count) = delay, isResponding, !isBusy {
            ahead = ahead ?? count
            isBusy = true
        }
        // The session's limit on ephemeral znodes has delayed the call. That is the cause only if the call never saw
        // the queue.
        if case .noRoom(let failure) = delay, ahead == nil {
            var error = ZooKeeperError.timeout(
                causedBy: failure.code, operation: "acquire", path: path, detail: failure.detail)
            if !isResponding { error.diagnosis = .outage }
            return .session(error)
        }
        // With no contender ahead, the wait was for a quorum write. The client may know of an obstacle to that: servers
        // that reject its requests temporarily, or a failure to open a session.
        if (ahead ?? 0) == 0, let obstacle = client.timeoutError(operation: "acquire", path: path) {
            return .session(obstacle)
        }
        if isBusy, isResponding { return .timedOut(path, ahead: ahead, holder: holder) }
        // Other contenders do not explain the timeout, so a backlog or the servers caused it. Thousands of calls can
        // expire behind a silent server before they see the queue. For those, skip the search for the causes of an
        // outage while the client is connected, because a connection without an obstacle explains nothing.
        let explainsOutage = ahead != nil || client.state != .connected
        return .session(cause(in: client, isResponding: isResponding, explainsOutage: explainsOutage))
    }

    /// Returns the error for a call that does not wait for other contenders, but got no result from the servers.
    func noResponseError(of client: ZooKeeperClient) -> LockError {
        var error = cause(in: client, isResponding: client.isServerResponding)
        error.causeOfTimeout = nil
        return .session(error)
    }

    /// Returns the error for a call whose last request outside a queue, for `recipePath`, has failed with `last`.
    func error(after last: ZooKeeperError, at recipePath: NodePath, of client: ZooKeeperClient) -> LockError {
        guard let cause = last.code.isBusy ? last.code : last.causeOfTimeout else { return error(of: client) }
        let detail = "the timeout expired: " + (cause.isBusy ? cause.advice : last.detail)
        return .session(.timeout(causedBy: cause, operation: last.operation, path: recipePath, detail: detail))
    }

    /// The same for a call that holds the lock. `last` may be a conflict with other contenders.
    func holderError(after last: ZooKeeperError) -> LockError {
        guard last.isRetriable else { return .timedOut(path, ahead: 0, holder: nil) }
        return .session(.timeout(causedBy: last.code, operation: last.operation, path: path, detail: last.detail))
    }

    /// Returns the error for requests that wait for no other contender, such as those of a batch claim.
    func requestError(_ operation: String, after last: RequestFailure? = nil, of client: ZooKeeperClient)
        -> ZooKeeperError
    {
        if let obstacle = client.timeoutError(operation: operation, path: path) { return obstacle }
        var error = last?.error(operation: operation, path: path) ?? silenceError(operation, of: client)
        if hasBacklog(in: client) {
            error.diagnosis = .backlog
            error.detail = Self.backlogDetail
        }
        return error
    }

    func silenceError(_ operation: String, of client: ZooKeeperClient) -> ZooKeeperError {
        ZooKeeperError(.requestTimedOut, operation: operation, path: path, detail: client.explaining(Self.noResponse))
    }

    /// Returns the error for a call that got no response in time, because of the client's backlog or the servers.
    ///
    /// - Parameter explainsOutage: Whether to add the known reasons why the servers are unavailable.
    private func cause(in client: ZooKeeperClient, isResponding: Bool, explainsOutage: Bool = true) -> ZooKeeperError {
        let isBacklog = isResponding && hasBacklog(in: client)
        let detail: String =
            if isBacklog {
                Self.backlogDetail
            } else if explainsOutage {
                client.explaining(Self.noResponse) + Self.outageRemedy
            } else {
                Self.silenceDetail
            }
        var error = ZooKeeperError(.requestTimedOut, operation: "acquire", path: path, detail: detail)
        error.causeOfTimeout = .requestTimedOut
        error.diagnosis = isBacklog ? .backlog : nil
        return consume error
    }

    /// Returns whether the call has waited behind the client's other calls or requests, and no outage explains that.
    private func hasBacklog(in client: ZooKeeperClient) -> Bool {
        let hasWaitedInClient = delay != nil || client.currentSession?.hasRequestBacklog == true
        return hasWaitedInClient && !client.hasRecentOutage
    }

    /// How long the reads for the error's text may take. It is short, because the caller's timeout has already expired.
    static let readLimit: Duration = .milliseconds(500)

    static func readOwner(of node: NodePath, through client: ZooKeeperClient, within limit: Duration = readLimit) async
        -> Owner?
    {
        guard case .data(let data, _) = await client.reply(to: .get(node, watch: nil), within: limit) else {
            return nil
        }
        return Owner(data)
    }

    private static let backlogDetail =
        "this client has a backlog of lock calls or requests; reduce its load, or add instances"
    static let outageLimitDetail =
        "calls have reached maximumWaitingCalls while the servers did not respond; retry later, and check that the "
        + "servers are reachable and have a quorum"
    private static let noResponse = "no response in time"
    private static let silenceDetail = noResponse + outageRemedy
    private static let outageRemedy = "; check that the servers are reachable and have a quorum, or allow more time"
}
