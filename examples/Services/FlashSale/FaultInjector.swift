import ExampleSupport
import Synchronization

/// Injects faults during a sale. It kills one instance and suspends another for longer than its session timeout.
final class FaultInjector: Sendable {
    private let processes: ProcessPool
    private let sale: Sale
    private let report: Report
    private let isOn: Bool
    private let sales = Atomic(0)
    private let suspension = Mutex<Task<Void, Never>?>(nil)

    init(processes: ProcessPool, sale: Sale, report: Report, isOn: Bool) {
        self.processes = processes
        self.sale = sale
        self.report = report
        self.isOn = isOn
    }

    /// Records a sale. The first fault follows when one fifth of the items are sold, and the second at two fifths.
    func recordSale() {
        let count = sales.add(1, ordering: .relaxed).newValue
        guard isOn else { return }
        if count == max(1, sale.pieces / 5) {
            processes.kill(1)
            report.emit(FaultEvent(instance: 2, what: "killed", recordSale: count))
        }
        if count == max(2, sale.pieces * 2 / 5) {
            processes.suspend(2)
            report.emit(FaultEvent(instance: 3, what: "stopped", recordSale: count))
            suspension.withLock {
                $0 = Task {
                    guard (try? await Task.sleep(for: sale.environment.sessionTimeout * 2)) != nil else { return }
                    processes.resume(2)
                    report.emit(FaultEvent(instance: 3, what: "woken", recordSale: sales.load(ordering: .relaxed)))
                    // Give the resumed instance time to attempt its pending writes.
                    try? await Task.sleep(for: .seconds(1))
                }
            }
        }
    }

    /// Waits until the suspended instance has been resumed.
    func waitUntilResumed() async {
        guard let suspension = suspension.withLock({ $0 }) else { return }
        await withTaskCancellationHandler {
            await suspension.value
        } onCancel: {
            suspension.cancel()
        }
    }

    private struct FaultEvent: Report.Event {
        var event = "mishap"
        var instance: Int
        var what: String
        var recordSale: Int
        var description: String { "instance \(instance) was \(what) after \(recordSale) sales" }
    }
}
