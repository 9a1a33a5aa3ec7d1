import Locking

/// Work that can wait for a moment, and by then may not need a request at all.
extension Session {
    /// The longest time for which something is put off.
    package static let whileToPutOff = Duration.milliseconds(50)

    /// Runs `body` within 50 ms, on the timer thread, together with everything else that was put off by then.
    ///
    /// One timer serves all of it, so that many calls within a millisecond wake that thread only once.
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
