import NIOCore

/// A queue of the data in flight through the proxy in one direction. It has no clock; the caller passes in the time.
///
/// As in TCP, data stays in order regardless of the delays.
struct DelayQueue {
    enum Item: Equatable {
        case bytes(ByteBuffer)
        /// The sender has closed its side and will send nothing more.
        case end
        /// The proxy closes the connection at this point.
        case cut
    }

    typealias Instant = ContinuousClock.Instant

    private(set) var conditions: Conditions
    private var items = CircularBuffer<(item: Item, due: Instant)>()
    /// Whether an `end` or `cut` has been appended, after which further items are ignored.
    private(set) var hasEnded = false
    /// The earliest time at which the next chunk may be sent, if bandwidth is limited.
    private var nextSendTime: Instant?

    init(_ conditions: Conditions) {
        self.conditions = conditions
    }

    /// Appends an incoming item. Does nothing after an `end` or `cut`.
    mutating func append(_ item: Item, at now: Instant, using generator: inout some RandomNumberGenerator) {
        guard !hasEnded else { return }
        switch item {
        case .bytes(let bytes):
            for chunk in chunks(of: bytes) {
                push(.bytes(chunk), size: chunk.readableBytes, now, &generator)
            }
        case .end, .cut:
            hasEnded = true
            push(item, size: 0, now, &generator)
        }
    }

    /// Removes and returns the next item to forward, or returns `nil` if none is due or the queue is frozen.
    mutating func next(at now: Instant) -> Item? {
        guard let due = nextDue, due <= now else { return nil }
        return items.removeFirst().item
    }

    /// When the next item is due, or `nil` if the queue is empty or frozen.
    var nextDue: Instant? { conditions.isFrozen ? nil : items.first?.due }

    /// Whether the final item has been forwarded, or everything has been discarded.
    var isFinished: Bool { hasEnded && items.isEmpty }

    /// Changes the conditions. In-flight data is forwarded at its original time or after the new delay, whichever is
    /// sooner. If the new conditions limit bandwidth, it keeps its original time.
    mutating func apply(_ conditions: Conditions, at now: Instant) {
        self.conditions = conditions
        guard conditions.bytesPerSecond == nil else { return }
        nextSendTime = nil
        let latest = now + conditions.delay
        for index in items.indices { items[index].due = min(items[index].due, latest) }
    }

    /// Discards all in-flight data and ignores anything appended later.
    mutating func discard() {
        items.removeAll()
        hasEnded = true
    }

    private mutating func push(
        _ item: Item, size: Int, _ now: Instant, _ generator: inout some RandomNumberGenerator
    ) {
        var sendTime = now
        if let rate = conditions.bytesPerSecond {
            sendTime = max(now, nextSendTime ?? now) + .seconds(Double(size) / Double(rate))
            nextSendTime = sendTime
        }
        sendTime += conditions.delay
        if conditions.jitter > .zero {
            sendTime += conditions.jitter * Double.random(in: 0...1, using: &generator)
        }
        items.append((item, max(sendTime, items.last?.due ?? sendTime)))
    }

    /// If bandwidth is limited, splits the bytes into chunks that take 50 ms each, because a large packet arrives
    /// gradually on a slow link.
    private func chunks(of bytes: ByteBuffer) -> [ByteBuffer] {
        guard let rate = conditions.bytesPerSecond else { return [bytes] }
        var rest = bytes
        var chunks: [ByteBuffer] = []
        while rest.readableBytes > 0 {
            guard let chunk = rest.readSlice(length: min(rest.readableBytes, max(1, rate / 20))) else { break }
            chunks.append(chunk)
        }
        return chunks
    }
}
