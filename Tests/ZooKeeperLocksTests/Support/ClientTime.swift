import Testing
import _ZooKeeperMutex

@testable import ZooKeeper

/// These let a test with a long session reach a deadline without waiting for it. The client must be disconnected,
/// because a response would undo the change.
extension ZooKeeperClient {
    /// Makes the lease expire after `remaining`. The session's own timer then ends the grants, and the session survives.
    func expireLease(after remaining: Duration = .zero) throws {
        let session = try disconnectedSession()
        session.core.withLock { core in
            // The clock shortens its lease when a server grants a shorter timeout.
            let age = core.lease.clock.base.map { .now - $0 } ?? .zero
            core.lease.clock.connected(timeout: age + remaining)
            core.lease.clock.disconnected()
            session.scheduleRenewal(&core)
        }
    }

    /// Makes the outage look as if it had begun `length` ago.
    func setSilence(to length: Duration) throws {
        try disconnectedSession().core.withLock { core in
            core.silence.recordResponse(at: .now - length, pending: 0)
            core.silence.recordDisconnect(at: .now - length)
        }
    }

    private func disconnectedSession() throws -> Session {
        let session = try #require(currentSession)
        try #require(session.connectionStatus == .suspended)
        return session
    }
}

/// Waits until the library's timers that are due within `delay` have fired. Unlike a sleep, this cannot overtake them.
func waitForTimers(dueWithin delay: Duration) async {
    let hasFired = Promise<Void>()
    TimerThread.shared.schedule(at: .now + delay) { hasFired.resolve(()) }
    await hasFired.value()
}
