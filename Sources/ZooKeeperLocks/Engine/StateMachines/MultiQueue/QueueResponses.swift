import ZooKeeper

/// Collects one response for each queue of a multi-lock, in constant time per response.
struct QueueResponses<Value: Sendable>: Sendable {
    private(set) var received: [Result<Value, RequestFailure>?]
    private var missingCount: Int

    init(count: Int) {
        received = Array(repeating: nil, count: count)
        missingCount = count
    }

    init(_ all: [Result<Value, RequestFailure>]) {
        received = all
        missingCount = 0
    }

    /// The responses in the order of their queues, or `nil` while one is missing.
    var all: [Result<Value, RequestFailure>]? { missingCount == 0 ? received.compactMap { $0 } : nil }

    mutating func record(_ response: Result<Value, RequestFailure>, for queue: Int) {
        if case nil = received[queue] { missingCount -= 1 }
        received[queue] = response
    }
}
