import _ZooKeeperMutex

/// Lets concurrent reads share the quorum writes that bring their server up to date.
///
/// A caller sends a write of its own unless several are in flight. It then shares the one that follows the next response.
/// In both cases the write is sent after the call began, so a read behind it reflects everything before that call.
final class SharedSyncs: Sendable {
    /// One quorum write, which is cancelled when its last caller has left.
    final class Write: Sendable {
        let result: Promise<RequestResult> = Promise()
        fileprivate let isSubmitted: Promise<Void> = Promise()
        fileprivate let state: Locked<(callerCount: Int, id: RequestID?)> = Locked((0, nil))

        fileprivate func join() -> Write {
            state.withLock { $0.callerCount += 1 }
            return self
        }

        func leave(_ session: Session) {
            let unwanted = state.withLock { state in
                state.callerCount -= 1
                return state.callerCount == 0 ? state.id : nil
            }
            if let unwanted, result.current == nil { session.cancel(unwanted) }
        }
    }

    /// The number of writes in flight at which further callers start to wait.
    private static let window: Int = 4

    private let state: Locked<(inFlight: Int, next: Write?)> = Locked((0, nil))

    /// Returns a write that the session has received since this call began. The caller must ``Write/leave(_:)`` it.
    ///
    /// - Parameter timeout: How long a shared write waits for its response, which no caller's deadline may shorten.
    func write(in session: Session, deadline: RequestDeadline, timeout: Duration) async -> Write {
        if let shared = joinNext(in: session) {
            let isSubmitted = await shared.isSubmitted.value(until: deadline.due.instant, isCancellable: true) != nil
            if isSubmitted { return shared }
            // The caller's own requests report its timeout or cancellation, or keep their place in a backlog.
            shared.leave(session)
        }
        let own = Write().join()
        state.withLock { $0.inFlight += 1 }
        submit(own, in: session, deadline: deadline, timeout: timeout)
        return own
    }

    /// Joins the next write if the window is full. In a backlog, the caller would then have to pass through that twice.
    private func joinNext(in session: Session) -> Write? {
        guard !session.hasRequestBacklog else { return nil }
        return state.withLock { state in
            guard state.inFlight >= Self.window else { return nil }
            let next = state.next ?? Write()
            state.next = next
            return next.join()
        }
    }

    private func submit(_ write: Write, in session: Session, deadline: RequestDeadline, timeout: Duration) {
        let id = session.submitCancellably(.emptyWrite, deadline: deadline) { [self] result in
            write.result.resolve(result)
            guard let next = takeNext() else { return }
            submit(next, in: session, deadline: .keepingPlace(after: timeout), timeout: timeout)
        }
        write.state.withLock { $0.id = id }
        write.isSubmitted.resolve(())
    }

    /// Returns the write that takes the place of one that has ended, if any caller still waits for it.
    private func takeNext() -> Write? {
        state.withLock { state in
            if let next = state.next.take(), next.state.withLock({ $0.callerCount > 0 }) { return next }
            state.inFlight -= 1
            return nil
        }
    }
}
