import Logging
import ServiceLifecycle
import ZooKeeperLocks

/// Captures the payments of completed orders, on one instance at a time.
struct CaptureWorker: Service {
    let lock: DistributedLock
    let store: Store
    let payments: Payments
    let logger: Logger

    func run() async throws {
        do {
            try await cancelWhenGracefulShutdown {
                while true {
                    do {
                        try await lock.withLock { _ in try await capturePayments() }
                    } catch {
                        if Task.isCancelled || Task.isShuttingDownGracefully { return }
                        logger.warning("will retry: \(error)")
                    }
                    try await Task.sleep(for: .seconds(1))
                }
            }
        } catch is CancellationError {}
    }

    private func capturePayments() async throws {
        for order in try await store.uncapturedOrders() {
            try await payments.capture(order)
            try await store.markCaptured(order)
        }
    }
}
