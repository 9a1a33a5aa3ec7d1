import Locking

/// Defers non-urgent work briefly, because after the delay it may no longer need a request.
extension Session {
    /// The longest time for which work is deferred.
    package static let whileToPutOff = Duration.milliseconds(50)

    /// Runs `body` on the timer thread within 50 ms, together with all other work that has been deferred by then.
    ///
    /// All deferred work shares one timer, so a burst of calls wakes the timer thread only once.
    package func putOff(_ body: @escaping @Sendable () -> Void) {
        let isFirst = core.withLock { core in
            core.putOff.append(body)
            return core.putOff.count == 1
        }
        guard isFirst else { return }
        TimerThread.shared.schedule(at: .now + Self.whileToPutOff) { [weak self] in
            guard let self else { return }
            let bodies = core.withLock { core in
                defer { core.putOff = [] }
                return core.putOff
            }
            for body in bodies { body() }
        }
    }
}
