import ZooKeeper

extension LockTicket {
    /// Returns the error for a wait that did not acquire the lock, without naming the holder.
    ///
    /// - Parameters:
    ///   - path: The path that `reason` applies to.
    ///   - limit: The timeout of the caller, if it shares this ticket.
    @inline(never) func error(
        for reason: QueueMachine.ExitReason, at path: NodePath, ahead: Int? = nil, wasBlocked: Bool = false,
        delay: AdmissionDelay?, limit: AdmissionDemand.Timeout? = nil
    ) -> LockError {
        switch reason {
        case .cancelled:
            return .cancelled(path)
        case .failed(var failure, let operation):
            // The end of a session reaches the machine as a bare code.
            if failure.detail.isEmpty { failure.detail = client.rejectionDetail(for: failure.code) ?? "" }
            return .session(failure.error(operation: operation, path: path))
        case .permitCountMismatch(let found):
            return .permitsDisagree(path, expected: lockQueue.policy.permits ?? 0, found: found)
        case .stripeLayoutMismatch(let expected, let found):
            return .stripesDisagree(path, expected: expected, found: found)
        case .unsatisfiable(let reason):
            return lockQueue.error(reason)
        case .timedOut where plan.onlyIfAvailable:
            return Timeout(path: path, delay: delay).noResponseError(of: client)
        case .timedOut:
            // A second attempt may have had too little time to see the crowd that ended the first.
            let delay = delay ?? crowdedWait.map { _ in .contenders(1) }
            return Timeout(
                path: path, ahead: ahead, wasBlocked: wasBlocked, delay: delay, limit: limit ?? plan.limit
            )
            .error(of: client)
        case .unavailable, .released:
            // A call that found the lock unavailable had at least one contender ahead, even if it did not count them.
            return .timedOut(path, ahead: ahead ?? 1, holder: nil)
        }
    }
}
