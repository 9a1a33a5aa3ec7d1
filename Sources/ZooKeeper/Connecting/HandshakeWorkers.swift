import _ZooKeeperMutex

/// Runs the handshakes of one session on at most two threads.
///
/// A transport makes one attempt at a time, but a handshake that it has abandoned may still be waiting for a file or
/// the KDC. If both threads are blocked like that, only the latest attempt is kept until one of them is free.
final class HandshakeWorkers: Sendable {
    typealias Handshake = @Sendable () -> Void

    private struct State {
        var threadCount = 0
        var waiting: Handshake?
    }

    static let maximumThreads = 2

    private let state = Locked(State())

    /// Starts `handshake` now or when a thread is free. Returns `false` if no thread is running and none can start.
    ///
    /// A transport makes one attempt at a time, so `handshake` replaces any earlier one that is still waiting.
    func submit(_ handshake: @escaping Handshake) -> Bool {
        state.withLock { state in
            var hasStarted = false
            if state.threadCount < Self.maximumThreads {
                hasStarted = DetachedThread.startNow("zk-handshake") { self.run(handshake) }
            }
            if hasStarted {
                state.threadCount += 1
                state.waiting = nil
                return true
            }
            // A running thread takes the waiting handshake when its current one returns.
            guard state.threadCount > 0 else { return false }
            state.waiting = handshake
            return true
        }
    }

    private func run(_ first: @escaping Handshake) {
        var next: Handshake? = first
        while let handshake = next {
            handshake()
            next = state.withLock { state in
                if state.waiting == nil { state.threadCount -= 1 }
                return state.waiting.take()
            }
        }
    }
}
