import Glibc
import ZooKeeper
import ZooKeeperLocks
import _ZooKeeperProcessControl

/// Requests a run-once result that is slow to compute, and prints the value it receives.
struct OnceWork: Work {
    /// Each process that runs the computation appends its process ID to this log.
    private let eventLog: EventLog
    private let length: Duration
    private let start: Int64

    init?(file: String, numbers: [Int]) {
        guard numbers.count == 2 else { return nil }
        eventLog = EventLog(file)
        (length, start) = (.milliseconds(numbers[0]), Int64(numbers[1]))
    }

    func run(_ client: ZooKeeperClient) async throws {
        let once = try client.runOnce("/cache/prices")
        let pause = start - ThisProcess.bootTime / 1_000_000
        if pause > 0 { try await Task.sleep(for: .milliseconds(pause)) }
        let bytes = try await once.value(timeout: .seconds(60)) { _ in
            eventLog.append("\(getpid())")
            try await Task.sleep(for: length)
            return Array("\(UInt64.random(in: 0 ... .max)) of \(getpid())".utf8)
        }
        print(String(decoding: bytes, as: UTF8.self))
    }
}
