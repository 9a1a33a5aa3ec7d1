import ServiceLifecycle
import ZooKeeperLocks

/// Captures the payments of completed orders. It runs only on the elected leader.
struct CaptureWorker: Service {
    let lease: Lease
    let store: Store
    let payments: Payments

    func run() async throws {
        while !Task.isShuttingDownGracefully {
            try await capturePayments()
            lease.reportProgress()
            try await Task.sleep(for: .seconds(1))
        }
    }

    private func capturePayments() async throws {
        for order in try await store.uncapturedOrders() {
            try await payments.capture(order)
            try await store.markCaptured(order)
            lease.reportProgress()
        }
    }
}
