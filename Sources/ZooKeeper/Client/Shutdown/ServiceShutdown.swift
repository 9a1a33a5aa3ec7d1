#if ServiceLifecycleSupport
internal import ServiceLifecycle
#endif

/// Lets a task observe the graceful shutdown of the service that it runs in. Without the `ServiceLifecycleSupport`
/// trait, a shutdown is never reported.
package enum ServiceShutdown {
    /// Whether a graceful shutdown has been triggered for the calling task's service.
    package static var hasBegun: Bool {
        #if ServiceLifecycleSupport
        Task.isShuttingDownGracefully
        #else
        false
        #endif
    }

    /// Runs `operation`, and calls `handler` if a graceful shutdown of the calling task's service is triggered in the
    /// meantime. If the shutdown has already begun, the handler is called immediately.
    package static func observe(
        isolation: isolated (any Actor)? = #isolation,
        _ operation: () async -> Void,
        onShutdown handler: @escaping @Sendable () -> Void
    ) async {
        await observeDirectly(
            isolation: isolation, onShutdown: { TimerThread.shared.schedule(at: .now, handler) }, operation)
    }

    /// Like ``observe(isolation:_:onShutdown:)``, but allocates no closure of its own.
    ///
    /// - Parameter schedule: Must only pass work to the timer thread, because the service group holds its own mutex
    ///   during this call.
    package static func observeDirectly(
        isolation: isolated (any Actor)? = #isolation,
        onShutdown schedule: @escaping @Sendable () -> Void,
        _ operation: () async -> Void
    ) async {
        #if ServiceLifecycleSupport
        await withGracefulShutdownHandler(isolation: isolation, operation: operation, onGracefulShutdown: schedule)
        #else
        await operation()
        #endif
    }
}
