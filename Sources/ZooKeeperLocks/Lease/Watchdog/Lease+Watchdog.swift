extension Lease {
    /// Runs `body`, and **kills the process** if `body` is still running when the lock can pass to another client.
    ///
    /// Use a watchdog if the protected resource cannot check a fencing token, and the work can block or the process can
    /// be paused. The kernel sends `SIGKILL`, so the process needs no thread to stop in time. <doc:Watchdog> lists when
    /// that happens, and what it does not prevent.
    ///
    /// If `body` runs on another thread and outlasts the `withLock` call, the client keeps the lock until `body` ends.
    /// An explicit ``release()`` does not wait for it, and `maximumHold` still applies.
    ///
    /// ```swift
    /// try await lock.withLock { lease in
    ///     try lease.withWatchdog { blockingWork() }
    /// }
    /// ```
    ///
    /// - Throws: Any error thrown by `body` or by ``checkHeld()``, or a ``LockError`` of the category
    ///   ``LockError/Category/misconfigured`` if the system is not Linux, the process has PID 1, or it cannot set a
    ///   timer. If the lease is not held or the watchdog cannot start, `body` does not run.
    public func withWatchdog<R>(_ body: () throws -> R) throws -> R {
        let watchdog = try Watchdog(self)
        defer { watchdog.stop() }
        return try watchdog.enclose(body)
    }

    /// Runs the async closure `body`, and **kills the process** if `body` is still running when the lock can pass to
    /// another client; see <doc:Watchdog>.
    ///
    /// The closure runs in the calling task. Cancelling that task does not kill the process.
    ///
    /// - Throws: The same errors as the synchronous form of this method.
    public func withWatchdog<R>(_ body: () async throws -> R) async throws -> R {
        let watchdog = try Watchdog(self)
        do {
            let result = try await watchdog.enclose(body)
            await stop(watchdog)
            return result
        } catch {
            await stop(watchdog)
            throw error
        }
    }

    /// Stops the watchdog. If that releases the lock, waits as the end of the body would have.
    private func stop(_ watchdog: Watchdog) async {
        let hasStartedRelease = watchdog.stop()
        // The end of a turn need not release the process's contender.
        if hasStartedRelease, contender.isReleased { await contender.release() }
    }
}
