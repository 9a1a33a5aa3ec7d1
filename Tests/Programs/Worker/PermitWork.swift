import Glibc
import ZooKeeper
import ZooKeeperLocks
import _ZooKeeperProcessControl

/// Runs contenders that repeatedly acquire a permit until the end time.
struct PermitWork: Work {
    private let eventLog: EventLog
    private let permits: Int
    private let contenders: Int
    private let end: Int64

    init?(file: String, numbers: [Int]) {
        guard numbers.count == 3 else { return nil }
        eventLog = EventLog(file)
        (permits, contenders, end) = (numbers[0], numbers[1], Int64(numbers[2]))
    }

    func run(_ client: ZooKeeperClient) async throws {
        let semaphore = try client.semaphore("/permits", permits: permits)
        await withTaskGroup { group in
            for contender in 0..<contenders { group.addTask { await contend(contender, semaphore) } }
        }
    }

    private func contend(_ contender: Int, _ semaphore: DistributedSemaphore) async {
        while now < end {
            do {
                try await semaphore.withPermits(timeout: .seconds(30)) { lease in
                    record("begin", contender)
                    recordValidity(of: lease, contender)
                    defer {
                        recordValidity(of: lease, contender)
                        record("end", contender)
                    }
                    try await Task.sleep(for: .milliseconds(Int.random(in: 100...400)))
                }
            } catch {
                // Record a lost lease or a timeout so that the test can see it in the log.
                record("failed", contender)
            }
        }
    }

    private var now: Int64 { ThisProcess.bootTime / 1_000_000 }

    /// Records when the lease will expire, because a stalled body can outlast it.
    private func recordValidity(of lease: Lease, _ contender: Int) {
        record("expiry", contender, at: now + (lease.validUntil - .now).milliseconds)
    }

    /// Appends a line with the time, process ID, contender and event.
    private func record(_ event: String, _ contender: Int, at time: Int64? = nil) {
        eventLog.append("\(time ?? now) \(getpid()) \(contender) \(event)")
    }
}
