#if ServiceLifecycleSupport
internal import ServiceLifecycle
#endif

/// What a task can learn of the shutdown of the service that it belongs to. Without the trait
/// `ServiceLifecycleSupport`, no task belongs to one.
package enum ServiceShutdown {
    /// Whether the service of the calling task was asked to shut down.
    package static var hasBegun: Bool {
        #if ServiceLifecycleSupport
        Task.isShuttingDownGracefully
        #else
        false
        #endif
    }

    /// Runs `operation`, and calls `handler` if the service of the calling task is asked to shut down meanwhile, or at
    /// once if it was before.
    package static func whileObserved(
        isolation: isolated (any Actor)? = #isolation,
        _ operation: () async -> Void,
        onShutdown handler: @escaping @Sendable () -> Void
    ) async {
        #if ServiceLifecycleSupport
        await withGracefulShutdownHandler(isolation: isolation) {
            await operation()
        } onGracefulShutdown: {
            // The service group has a lock of its own at this moment.
            TimerThread.shared.schedule(at: .now, handler)
        }
        #else
        await operation()
        #endif
    }
}
