import Logging
import _ZooKeeperMutex

/// Keeps a client's current session in its ``SessionFile``, and closes the session that it finds there.
final class SessionFileKeeper: Sendable {
    private struct State {
        var file: LockedSessionFile?
        var current: SessionRecord?
        var closing: Task<Void, Never>?
        var isStopped: Bool = false
    }

    private enum LockResult { case acquired, heldByAnother }

    /// A sidecar or the previous process can hold the lock for a moment, so only this many attempts cause a message.
    private static let quietAttempts: Int = 20

    private let settings: SessionFile
    private let logger: Logger
    private let state: PthreadLocked<State> = PthreadLocked(State())

    init(_ settings: SessionFile, logger: Logger) {
        self.settings = settings
        self.logger = logger
    }

    /// Takes the file's lock as soon as it is free, and starts closing any session that an exited process has left in
    /// the file.
    func start(for keeper: SessionKeeper, attempt: Int = 1) {
        let result = change { state throws(LockedSessionFile.Failure) -> LockResult in
            state.file = try .lock(settings.path, isForClient: true)
            guard let file = state.file else { return .heldByAnother }
            // Record the current session even if the previous one cannot be read, and throw that failure afterwards.
            let previous = Result { () throws(LockedSessionFile.Failure) in try file.takeSession() }
            if let dead = try? previous.get() { state.closing = Task.detached { await self.close(dead, with: keeper) } }
            if let current = state.current { try file.write(current) }
            _ = try previous.get()
            return .acquired
        }
        // The result is `nil` after a failure, which has been logged, and after `stop()`. Neither is retried.
        guard result == .heldByAnother else { return }
        if attempt == Self.quietAttempts { report("another client holds its lock; give each client its own file") }
        TimerThread.shared.schedule(at: .now + .milliseconds(attempt < Self.quietAttempts ? 50 : 1000)) {
            [weak keeper] in
            if let keeper { self.start(for: keeper, attempt: attempt + 1) }
        }
    }

    /// Replaces the recorded session. The client has abandoned any earlier one.
    func record(_ session: SessionRecord) {
        var session = session
        session.closeDelay = settings.closeDelay
        change { state throws(LockedSessionFile.Failure) in
            state.current = session
            try state.file?.write(session)
        }
    }

    /// Empties and unlocks the file of a closed client.
    func stop() async {
        change { state throws(LockedSessionFile.Failure) in
            state.isStopped = true
            try state.file.take()?.clear()
        }
        let closing = state.withLock { $0.closing.take() }
        closing?.cancel()
        await closing?.value
    }

    private func close(_ dead: SessionRecord, with keeper: SessionKeeper) async {
        do {
            let wasOpen = try await keeper.closeSession(of: dead)
            logger.report(
                wasOpen ? .notice : .info,
                wasOpen
                    ? "closed the session of a process that has exited"
                    : "the previous process's session had already ended",
                metadata: ["zookeeper.session": .string(dead.id.hexadecimal)])
        } catch {
            report("its session is left to expire: \(error)")
        }
    }

    @discardableResult
    private func change<Value: Sendable>(_ body: (inout State) throws(LockedSessionFile.Failure) -> Value) -> Value? {
        let result = state.withLock { state in
            state.isStopped ? nil : Result { () throws(LockedSessionFile.Failure) in try body(&state) }
        }
        if case .failure(let failure) = result { report(failure.description) }
        return try? result?.get()
    }

    private func report(_ problem: String) {
        logger.report(
            .warning, "cannot use the session file to free locks early: \(problem)",
            metadata: ["zookeeper.session.file": "\(settings.path.sanitized)"])
    }
}
