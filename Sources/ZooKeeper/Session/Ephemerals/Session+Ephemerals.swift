import _ZooKeeperMutex

/// Limits the total length of the session's ephemeral paths.
///
/// When a session ends, the leader lists all of those paths in one transaction. If it exceeds the servers' buffer
/// limit, the followers leave the quorum, and no server that has logged it can restart (ZOOKEEPER-4306).
///
/// A contender reserves room for its znodes when it is admitted; see ``SessionDelegate``. Every other request that may
/// create or delete an ephemeral znode must be sent through this extension, which counts it in the
/// ``EphemeralLedger``.
extension Session {
    /// With their default settings, the servers accept 2,097,102 bytes of paths. The difference leaves room for the
    /// znodes that abandoned create requests can briefly add.
    static let defaultEphemeralLimit = 2_080_000

    /// Returns the number of bytes that an ephemeral znode at `path` counts towards the limit.
    package func ephemeralSize(of path: NodePath) -> Int { EphemeralLedger.size(of: path, prefixLength: prefixLength) }

    /// Sends a request like ``submit(_:deadline:handler:)``, and counts its ephemeral znodes towards the limit on the
    /// total size of the session's ephemeral paths.
    ///
    /// The request fails with ``ZooKeeperError/Code/tooManyEphemeralNodes`` if they do not fit.
    ///
    /// - Parameter ticket: Identifies a call that has reserved a part of the limit, which is used first. Beyond that
    ///   reservation, the request leaves as many bytes free for nested lock calls as the call itself had to.
    package func submitCounted(
        _ request: Request, ticket: UInt64? = nil, deadline: RequestDeadline, owner: (any RequestOwner)? = nil,
        handler: @escaping @Sendable (RequestResult) -> Void
    ) {
        switch beginChange(request, ticket: ticket) {
        case .success(let complete):
            submit(request, deadline: deadline, owner: owner) { result in
                complete(result)
                handler(result)
            }
        case .failure(let failure):
            // Other clients may have deleted some of the counted znodes, in which case a later request may fit.
            auditIfDue()
            handler(.failure(failure))
        }
    }

    /// Sends a request like ``perform(_:deadline:isUnrepeatable:sendAhead:)``, and counts its ephemeral znodes towards the limit
    /// on the total size of the session's ephemeral paths. If they do not fit, first waits for an *audit*, which checks
    /// whether other clients have deleted some of the counted znodes.
    func performCounted(_ request: Request, deadline: RequestDeadline, isUnrepeatable: Bool, sendAhead: () -> Void = {})
        async
        -> RequestResult
    {
        var attempt = beginChange(request, ticket: nil)
        if case .failure = attempt {
            let audited = Promise<Void>()
            auditIfDue { audited.resolve(()) }
            let isAudited = await audited.value(until: deadline.due.instant, isCancellable: true) != nil
            if !isAudited, Task.isCancelled { return .failure(RequestFailure(.cancelled)) }
            attempt = beginChange(request, ticket: nil)
        }
        switch attempt {
        case .success(let complete):
            let result = await perform(
                request, deadline: deadline, isUnrepeatable: isUnrepeatable, sendAhead: sendAhead)
            complete(result)
            return result
        case .failure(let failure): return .failure(failure)
        }
    }

    /// Counts a znode that a contender could not delete, and that therefore outlasts its reservation.
    ///
    /// - Parameter isNameKnown: Whether `path` includes the sequence number.
    package func countOrphan(_ path: NodePath, isNameKnown: Bool) {
        core.withLock { isNameKnown ? $0.ephemerals.record(path) : $0.ephemerals.recordUnnamed(withPrefix: path) }
    }

    private typealias Completion = @Sendable (RequestResult) -> Void

    /// Counts a request that is about to be sent towards the limit on the total size of the session's ephemeral paths.
    ///
    /// - Parameter ticket: Identifies a call that has reserved a part of that limit with the delegate.
    /// - Returns: The function that must receive the request's result, or a failure if its paths do not fit.
    private func beginChange(_ request: Request, ticket: UInt64?) -> Result<Completion, RequestFailure> {
        let operations: [Transaction.Operation]
        switch request {
        case .create(let path, _, let mode, _) where mode.isEphemeral:
            operations = [.create(path, data: [], mode: mode, acl: [])]
        case .delete(let path, _): operations = [.delete(path, version: nil)]
        case .commit(let all): operations = all
        default: return .success { _ in }
        }
        return core.withLock { core in
            // A request in a session that has ended is never sent, and must fail with the reason for that.
            if case .ended = core.connectionStatus { return .success { _ in } }
            let growth = core.ephemerals.growth(after: operations)
            let used = core.ephemeralBytes
            let counted = core.ephemerals.bytes
            let fitsLimit = growth <= 0 || used + growth <= ephemeralLimit
            // These are the bytes taken from the ticket's reservation, or `nil` if the request does not fit.
            let drawn: Int? =
                if growth > 0, let ticket {
                    core.delegate?.draw(growth, from: ticket, countedBytes: counted)
                } else if fitsLimit {
                    0
                } else {
                    nil
                }
            guard let drawn else {
                return .failure(.noRoom(usedBytes: used, limit: ephemeralLimit, "no room for \(growth) more bytes"))
            }
            let change = core.ephemerals.begin(operations)
            return .success { [self] result in
                self.core.withLock { core in
                    core.ephemerals.complete(change, result)
                    guard let ticket, case .failure(let failure) = result, !failure.outcomeIsUnknown else { return }
                    // The request has created nothing, so restore the reservation.
                    _ = core.delegate?.draw(-drawn, from: ticket, countedBytes: core.ephemerals.bytes)
                }
                delegate?.sessionDidGainCapacity(self)
            }
        }
    }
}

extension Session.Core {
    /// The number of bytes that the session's ephemeral paths may currently occupy.
    var ephemeralBytes: Int { ephemerals.bytes + (delegate?.reservedBytes ?? 0) }
}

extension RequestFailure {
    package static func noRoom(usedBytes: Int, limit: Int, _ problem: String) -> RequestFailure {
        RequestFailure(
            .tooManyEphemeralNodes,
            detail: "\(problem): the paths of this session's ephemeral znodes take \(usedBytes) bytes, and "
                + "maximumEphemeralBytes is \(limit), of which lock calls leave 1/16 for nested calls; "
                + "\(ZooKeeperError.Code.ephemeralRemedy)")
    }
}
