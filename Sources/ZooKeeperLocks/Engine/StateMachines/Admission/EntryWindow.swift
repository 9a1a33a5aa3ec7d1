/// Limits how many contenders of a session enter their queues concurrently. It is a pure value, with no clock or I/O.
///
/// A server handles a session's requests in order, so a heartbeat waits behind every entry in flight. The window
/// therefore follows the latency of writes, as TCP Vegas follows the round-trip time. It grows while writes take little
/// longer than the fastest one did, and shrinks when they queue for more than 1/48 of the session timeout or 1/8
/// of a call's timeout.
struct EntryWindow {
    static let minimumSize = 8.0
    static let initialSize = 64.0
    /// Well below the 1,000 outstanding requests at which a server, by default, stops reading from all of its clients.
    static let maximumSize = 512.0

    private(set) var size = initialSize
    private(set) var inFlight = 0
    /// The latency of a write that does not queue behind this session's other requests.
    private var baseline: Duration?

    /// Whether another entry may start. A large entry may exceed the window, because it could otherwise never start.
    var hasRoom: Bool { Double(inFlight) < size }

    mutating func begin(weight: Int) { inFlight += weight }

    /// Records that an entry has ended.
    ///
    /// - Parameters:
    ///   - timeout: The timeout of the call.
    ///   - hasBacklog: Whether other entries are waiting for the window.
    mutating func end(weight: Int, timeout: Duration? = nil, hasBacklog: Bool, _ conditions: AdmissionConditions) {
        inFlight -= weight
        // The next burst may find slower servers than the last one did.
        if inFlight == 0, !hasBacklog { size = min(size, Self.initialSize) }
        guard let latency = conditions.writeLatency, hasBacklog || size != Self.initialSize || baseline == nil else {
            return
        }
        let baseline = min(self.baseline ?? latency, latency)
        self.baseline = baseline
        let load = (latency - baseline) * 48
        let step = min(Double(weight), size)
        let limit = min(conditions.sessionTimeout, timeout.map { $0 * 6 } ?? conditions.sessionTimeout)
        if load > limit {
            size = max(Self.minimumSize, size - step / 2)
            // So few entries cannot be the cause, and sending fewer would only reduce the throughput.
            if Double(inFlight) < Self.minimumSize {
                self.baseline = max(baseline, min(latency, conditions.sessionTimeout / 16))
            }
        } else {
            let growth = load * 4 < limit ? step : step / 8
            size = min(size + growth, hasBacklog ? Self.maximumSize : max(size, Self.initialSize))
        }
    }
}
