import ExampleSupport
import Synchronization

/// Injects faults during a sale. It kills one instance and suspends another for longer than its session timeout.
final class Mishaps: Sendable {
    private let crew: Crew
    private let sale: Sale
    private let report: Report
    private let isOn: Bool
    private let sales = Atomic(0)
    private let suspension = Mutex<Task<Void, Never>?>(nil)

    init(crew: Crew, sale: Sale, report: Report, isOn: Bool) {
        self.crew = crew
        self.sale = sale
        self.report = report
        self.isOn = isOn
    }

    /// Records a sale. The first fault follows when one fifth of the items are sold, and the second at two fifths.
    func sold() {
        let count = sales.add(1, ordering: .relaxed).newValue
        guard isOn else { return }
        if count == max(1, sale.pieces / 5) {
            crew.kill(1)
            report.tell(FaultEvent(instance: 2, what: "killed", sold: count))
        }
        if count == max(2, sale.pieces * 2 / 5) {
            crew.stop(2)
            report.tell(FaultEvent(instance: 3, what: "stopped", sold: count))
            suspension.withLock {
                $0 = Task {
                    guard (try? await Task.sleep(for: sale.place.sessionTimeout * 2)) != nil else { return }
                    crew.wake(2)
                    report.tell(FaultEvent(instance: 3, what: "woken", sold: sales.load(ordering: .relaxed)))
                    // Give the resumed instance time to attempt its pending writes.
                    try? await Task.sleep(for: .seconds(1))
                }
            }
        }
    }

    /// Waits until the suspended instance has been resumed.
    func over() async {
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
        var sold: Int
        var description: String { "instance \(instance) was \(what) after \(sold) sales" }
    }
}
