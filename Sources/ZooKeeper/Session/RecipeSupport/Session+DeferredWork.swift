import Locking

/// Defers non-urgent work briefly, because after the delay it may no longer need a request.
extension Session {
    /// The longest time for which work is deferred.
    package static let maximumDeferral = Duration.milliseconds(50)

    /// Runs `body` on the timer thread within 50 ms, together with all other work that has been deferred by then.
    ///
    /// All deferred work shares one timer, so a burst of calls wakes the timer thread only once.
    package func scheduleDeferred(_ body: @escaping @Sendable () -> Void) {
        let isFirst = core.withLock { core in
            core.deferredWork.append(body)
            return core.deferredWork.count == 1
        }
        guard isFirst else { return }
        TimerThread.shared.schedule(at: .now + Self.maximumDeferral) { [weak self] in
            guard let self else { return }
            let bodies = core.withLock { core in
                defer { core.deferredWork = [] }
                return core.deferredWork
            }
            for body in bodies { body() }
        }
    }
}
