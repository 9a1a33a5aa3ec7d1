#if ServiceLifecycleSupport
@_spi(TestKit) internal import ServiceLifecycle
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

    #if ServiceLifecycleSupport
    /// Whether the calling task runs in a service group, without which no graceful shutdown can reach it.
    static var isPossible: Bool { TaskLocals.gracefulShutdownManager != nil }
    #endif

    /// Runs `operation`, and calls `handler` if a graceful shutdown of the calling task's service is triggered in the
    /// meantime. If the shutdown has already begun, the handler is called immediately.
    package static func observe(
        isolation: isolated (any Actor)? = #isolation,
        _ operation: () async -> Void,
        onShutdown handler: @escaping @Sendable () -> Void
    ) async {
        #if ServiceLifecycleSupport
        // The service group holds its own mutex while it calls this closure.
        await withGracefulShutdownHandler(isolation: isolation, operation: operation) {
            TimerThread.shared.schedule(at: .now, handler)
        }
        #else
        await operation()
        #endif
    }
}
