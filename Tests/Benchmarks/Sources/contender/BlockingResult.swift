import Dispatch
import Synchronization

/// Blocks the calling thread until asynchronous work on the cooperative thread pool has produced a value.
final class BlockingResult<Value: Sendable>: Sendable {
    private let result = Mutex<Value?>(nil)
    private let finished = DispatchSemaphore(value: 0)

    func value(of work: @escaping @Sendable () async -> Value) -> Value {
        Task.detached { [self] in
            let value = await work()
            result.withLock { $0 = value }
            finished.signal()
        }
        while true {
            finished.wait()
            if let value = result.withLock({ $0 }) { return value }
        }
    }
}
