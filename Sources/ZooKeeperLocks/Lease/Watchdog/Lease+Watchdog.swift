extension Lease {
    /// Runs `body`, and **kills the process** if `body` is still running when the lock can pass to another client.
    ///
    /// Use a watchdog if the protected resource cannot check a fencing token, and the work can block or the process can
    /// be paused. The kernel sends `SIGKILL`, so the process needs no thread to stop in time. <doc:Watchdog> lists when
    /// that happens, and what it does not prevent.
    ///
    /// Every `Lease` has this method, including those of elections, scheduled jobs and `RunOnce`, but the protocol
    /// `LockLease` and a claimed batch do not. A watchdog removes only the assumption that the holder's process is not
    /// paused. The lease's other assumptions still apply.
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
    /// ## Closures that outlast their body
    ///
    /// The client keeps the lock for such a closure in every recipe, and in a nested call of a reentrant lock.
    /// `withLock` waits up to 100 ms for the closure, but only 10 ms once the lock is lost. The client keeps only that
    /// lease's lock, so an enclosing body still releases a different one.
    ///
    /// - The lease still ends with the body, so ``checkHeld()`` throws and ``events`` finishes. A guarded transaction
    ///   succeeds while the lock is kept. The client logs a warning if the closure continues for a session timeout.
    /// - Calls that need the lock wait for the closure, and so does a graceful shutdown. Calls that join an enclosing
    ///   body's reentrant lock or stripe do not wait. Once its body has ended, a closure that requests the same lock
    ///   waits for itself, even if the lock is reentrant.
    /// - Only the async form waits for the release. After a synchronous closure, the client deletes the znode in the
    ///   background.
    /// - A job or ``RunOnce`` records its outcome when the body ends, so await the closure before the body returns.
    ///   Other callers of `RunOnce` receive a stored result immediately, without waiting for the closure.
    ///
    /// ## Avoiding needless kills
    ///
    /// - Keep calls that cannot be interrupted outside the closure. ``downgrade()`` waits for the servers even after a
    ///   loss, and so does closing or shutting down a client.
    /// - Take other locks in the closure's own task, or in tasks that it starts. After a loss, their releases then
    ///   finish in the background, whereas other tasks can wait a second for a slow server.
    /// - After a loss, cancelling the caller of ``RunOnce`` also cancels its computation. Storing a result or a job's
    ///   outcome, and withdrawing a request for a run, get at most 25 ms, and then continue in the background.
    /// - Raise the stop margin if thousands of closures run concurrently, because all of them must end within it.
    /// - Do not block in the metrics backend, or in a log handler's `logLevel`, because the client calls them on the
    ///   threads that renew leases or reconnect.
    /// - Call the method on the actor that does the work. An async closure counts as running until its caller has
    ///   resumed.
    ///
    /// ## When the process is killed
    ///
    /// A watchdog does not limit the duration of the work. While the lease is renewed, a closure that hangs keeps its
    /// lock, unless you set `maximumHold`. A downgrade and the end of a nested reentrant call do not kill the process.
    /// The process also continues if a cancelled closure ends in time, but `withLock` still throws `LockError.lost` if
    /// the lock was lost.
    ///
    /// The client postpones the kernel's timer within about 50 ms of each renewal of the lease. If the process is
    /// paused before that, it is killed at the previous value of `validUntil`. While the client waits for a body after
    /// `maximumHold`, `maximumTerm` or a cancelled shutdown, it keeps the lock and continues to renew the lease. The
    /// kill therefore comes before the release or the next turn. After `release()`, `resign()` or `close()`, however,
    /// the next holder can start before the kill. Call the first two only after the closure has returned, and prefer
    /// `shutDown()` to `close()`.
    ///
    /// Let a supervisor restart a killed process. It cannot release its locks, so the next holder waits for its session
    /// to expire, even if `maximumHold` has passed. A session file shortens that wait, but leaves requests in flight
    /// even less time to finish before the next holder starts.
    ///
    /// If a seccomp filter later keeps the client from setting the timer, the client logs an error, and renewals no
    /// longer postpone the kill. The client then sends the signal itself when an earlier kill is required. A blocked
    /// write to the log or a blocked cooperative pool does not delay the renewal of the lease.
    ///
    /// ## Results of jobs and `RunOnce`
    ///
    /// If storing a result continues in the background after a loss, `RunOnce` throws a cancellation instead of
    /// returning that result. If the client closes before such a write has succeeded, it logs a message. Use
    /// `shutDown()`, which waits for the write.
    ///
    /// ## Tests and macOS
    ///
    /// If the watchdog cannot start, the error has the code `unimplemented`. That always happens on macOS, where a
    /// leader would therefore fail and campaign again indefinitely. With `MemoryEnsemble`, a test that expires the
    /// session during a closure can kill the whole test process.
    ///
    /// To avoid both, store a closure such as `{ lease, work in try lease.withWatchdog(work) }` in your service, and
    /// let unit tests and macOS builds replace it with `{ _, work in try work() }`. Test the kill itself in a child
    /// process, for example with Swift Testing's `#expect(processExitsWith:)`.
    ///
    /// ## Investigating a kill
    ///
    /// If the lock is lost or released during `body`, the client logs the error `a lease ended inside withWatchdog`.
    /// That error names the lock, and the warning about the lost lock gives the reason. If there is no such warning,
    /// the application itself released the lease during the closure.
    ///
    /// The error is missing if the process was paused or had no CPU time, if its metrics backend was blocked, or if its
    /// logger was blocked or had not flushed the line. In that case, first rule out the kernel's out-of-memory killer,
    /// which leaves an entry in `dmesg` and appears as `OOMKilled` in Kubernetes. A supervisor logs its own kill after
    /// a failed liveness probe or a slow shutdown. Then look for a gap in the process's log, for CPU throttling or
    /// swapping, and for other clients that lost their locks at the same time.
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
