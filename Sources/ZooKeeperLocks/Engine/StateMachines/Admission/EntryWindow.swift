/// Limits how many contenders of a session enter their queues concurrently. It is a pure value, with no clock or I/O.
///
/// A server handles a session's requests in order, so a heartbeat waits behind every entry in flight. The window
/// therefore follows the latency of writes, as TCP Vegas follows the round-trip time. It grows while writes take little
/// longer than the fastest one did, and shrinks when they queue for too long.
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

    /// Records that an entry has ended, and adapts the *window*, which limits the entries in flight, to the latency of
    /// writes. Heartbeats wait behind those entries, so the window shrinks if writes queue for too long.
    ///
    /// - Parameters:
    ///   - timeout: The timeout of the call.
    ///   - hasBacklog: Whether other entries are waiting for the window.
    mutating func end(weight: Int, timeout: Duration? = nil, hasBacklog: Bool, _ conditions: AdmissionConditions) {
        inFlight -= weight
        // The next burst may find slower servers than the last one did.
        if inFlight == 0, !hasBacklog { size = min(size, Self.initialSize) }
        guard let latency = conditions.writeLatency else { return }
        // The baseline is the latency of a write that does not queue. Once it is known, only a backlog moves the window
        // away from its initial size.
        guard hasBacklog || size != Self.initialSize || baseline == nil else { return }
        let fastest = min(baseline ?? latency, latency)
        baseline = fastest

        // Writes may queue for 1/48 of the session timeout or 1/8 (6/48) of the call's timeout, whichever is shorter.
        let load = (latency - fastest) * 48
        let step = min(Double(weight), size)
        let limit = min(conditions.sessionTimeout, timeout.map { $0 * 6 } ?? conditions.sessionTimeout)
        if load > limit {
            size = max(Self.minimumSize, size - step / 2)
            // So few entries cannot be the cause, and sending fewer would only reduce the throughput. Accept the
            // latency as the new baseline, up to 1/16 of the session timeout.
            if Double(inFlight) < Self.minimumSize {
                baseline = max(fastest, min(latency, conditions.sessionTimeout / 16))
            }
        } else {
            let isFarBelowLimit = load * 4 < limit
            let growth = isFarBelowLimit ? step : step / 8
            // Without a backlog, the window only recovers its initial size.
            size = min(size + growth, hasBacklog ? Self.maximumSize : max(size, Self.initialSize))
        }
    }
}
