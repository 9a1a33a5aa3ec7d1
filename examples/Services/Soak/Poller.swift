import Foundation
import Synchronization

/// Calls closures every 20 ms on a thread of its own. A task could wait for the cooperative thread pool for longer than
/// a lease lasts, without any pause of the process.
final class Poller: Sendable {
    private let polls = Mutex<(next: Int, all: [Int: @Sendable () -> Void])>((0, [:]))

    /// Starts a thread that runs for as long as this object exists.
    init() {
        Thread.detachNewThread { [weak self] in
            while let self {
                Thread.sleep(forTimeInterval: 0.02)
                polls.withLock { for poll in $0.all.values { poll() } }
            }
        }
    }

    /// Calls `poll` repeatedly while `body` runs, and never after this method has returned.
    func polling(_ poll: @escaping @Sendable () -> Void, during body: () async -> Void) async {
        let number = polls.withLock { polls in
            polls.next += 1
            polls.all[polls.next] = poll
            return polls.next
        }
        await body()
        polls.withLock { $0.all[number] = nil }
    }
}
